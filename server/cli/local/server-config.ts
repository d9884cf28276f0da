// Loads the configuration of a server: from the configuration file, the environment and the flags of `varve serve`.
import type { ConfigResult, Effective, FlagValues } from '../../base/config/load.ts'
import { codeOf, exit, exitCodes, messageOf } from '../terminal/exit.ts'
import { readTextFile } from './text-file.ts'

export interface ConfigUse {
  readonly flags?: FlagValues
  /** Left out: the variables of this process. */
  readonly env?: NodeJS.ProcessEnv
  /**
   * Whether to read the files that contain secrets. Commands that only print the configuration may lack the
   * permission.
   */
  readonly opensSecrets: boolean
  /** Limits that to the secrets of one section. */
  readonly secretsOf?: string
}

/** Ends the program with a list of all errors if the configuration is not valid. */
export async function effectiveConfig(file: string | undefined, use: ConfigUse): Promise<Effective> {
  const result = await loadServerConfig(file, use)
  if (!result.ok) throw exit(exitCodes.usage, result.faults.join('\n'))
  return result
}

export async function loadServerConfig(file: string | undefined, use: ConfigUse): Promise<ConfigResult> {
  const { flags = {}, env = process.env, opensSecrets, secretsOf } = use
  const { loadConfig } = await import('../../base/config/load.ts')
  const readSecret = opensSecrets ? readTextFile : undefined
  const named = file === undefined ? undefined : { name: file, text: readConfigFile(file) }
  return loadConfig({ file: named, env, flags, readSecret, secretsOf })
}

function readConfigFile(file: string): string {
  try {
    return readTextFile(file)
  } catch (error) {
    const hint = codeOf(error) === 'EISDIR' ? ' "varve serve --data-dir" takes a data directory.' : ''
    throw exit(exitCodes.usage, `The configuration cannot be read: ${messageOf(error)}.${hint}`)
  }
}
