// The directories for configuration and state files of the user: from the XDG variables, else the usual ones of the
// system.
import { homedir } from 'node:os'
import { join } from 'node:path'

const isWindows = process.platform === 'win32'

export const configHome = (): string =>
  process.env['XDG_CONFIG_HOME'] || (isWindows && process.env['APPDATA']) || join(homedir(), '.config')

export const stateHome = (env: NodeJS.ProcessEnv = process.env): string =>
  env['XDG_STATE_HOME'] || (isWindows && env['LOCALAPPDATA']) || join(homedir(), '.local', 'state')
