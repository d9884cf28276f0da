// The settings that `varve config set` saves: $XDG_CONFIG_HOME/varve/config.json, by default under ~/.config, on
// Windows under %APPDATA%.
import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readTextFile } from '../../base/config/text-file.ts'
import { replaceFileSync } from '../../base/files/replace-file.ts'
import { configHome } from '../local/homes.ts'
import { codeOf, exit, exitCodes, messageOf } from '../terminal/exit.ts'

export interface Settings {
  readonly host?: string
  readonly port?: number
  /** The user to log in as. Passwords are not saved. */
  readonly user?: string
}

export const settingNames = ['host', 'port', 'user'] as const

/** Undefined if the account has no home directory. */
export function settingsPath(): string | undefined {
  const home = configHome()
  return home && join(home, 'varve', 'config.json')
}

/** Returns no settings if the file does not exist. Ends the program if the file is not valid. */
export function readSettings(): Settings {
  const path = settingsPath()
  if (path === undefined) return {}
  try {
    return checked(JSON.parse(readTextFile(path)) as unknown)
  } catch (error) {
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return {}
    throw exit(exitCodes.usage, `${path} cannot be used: ${messageOf(error)}. Correct or remove this file.`)
  }
}

/** Saves one setting and returns the path of the file, which is replaced atomically. */
export function writeSetting(change: Settings): string {
  const path = settingsPath()
  if (path === undefined)
    throw exit(exitCodes.failed, 'This account has no home directory for the settings. Set HOME or XDG_CONFIG_HOME.')
  const settings = { ...readSettings(), ...change }
  try {
    mkdirSync(dirname(path), { recursive: true })
    replaceFileSync(path, `${JSON.stringify(settings, null, 2)}\n`)
  } catch (error) {
    throw exit(
      exitCodes.failed,
      `${path} cannot be written: ${messageOf(error)}. Make its folder writable, or name another one with XDG_CONFIG_HOME.`
    )
  }
  return path
}

function checked(value: unknown): Settings {
  if (typeof value !== 'object' || value === null) throw new Error('it is not a JSON object')
  const { host, port, user } = value as Record<string, unknown>
  if (host !== undefined && typeof host !== 'string') throw new Error('host is not a text')
  if (port !== undefined && !isPort(port)) throw new Error('port is not a port number')
  if (user !== undefined && typeof user !== 'string') throw new Error('user is not a text')
  const kept = { host, port, user }
  return Object.fromEntries(Object.entries(kept).filter(([, value]) => value !== undefined))
}

export const isPort = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 65_535
