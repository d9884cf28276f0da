// The directories for configuration and state files of the user: from the XDG variables, else the usual ones of the
// system. They are undefined for an account without a home directory, as a container may have.
import { homedir } from 'node:os'
import { join } from 'node:path'

const isWindows = process.platform === 'win32'

function inHome(...names: readonly string[]): string | undefined {
  try {
    const home = homedir()
    return home === '' ? undefined : join(home, ...names)
  } catch {
    return undefined
  }
}

export const configHome = (): string | undefined =>
  process.env['XDG_CONFIG_HOME'] || (isWindows && process.env['APPDATA']) || inHome('.config')

export const stateHome = (env: NodeJS.ProcessEnv = process.env): string | undefined =>
  env['XDG_STATE_HOME'] || (isWindows && env['LOCALAPPDATA']) || inHome('.local', 'state')
