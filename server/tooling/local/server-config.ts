// Loads the configuration of a server: from the configuration file, the environment and the flags of `varve serve`.
import { statSync } from 'node:fs'
import { withoutSecrets } from '../../../lib/internal/base.ts'
import type { KeyName } from '../../base/config/keys.ts'
import type { ConfigResult, Effective, FlagValues, OpensSecrets, ReadSecret } from '../../base/config/load.ts'
import { isEncryptionKey, readSecretFile } from '../../base/config/secret-files.ts'
import { readTextFile } from '../../base/config/text-file.ts'
import { codeOf, exit, exitCodes, messageOf } from '../terminal/exit.ts'

export interface ConfigUse {
  readonly flags?: FlagValues
  /** Left out: the variables of this process. */
  readonly env?: NodeJS.ProcessEnv
  /**
   * Whether to read the files that contain secrets. Commands that only print the configuration may lack the
   * permission. A function decides that from the settings.
   */
  readonly opensSecrets: boolean | OpensSecrets
  /** Limits that to the secrets of one section. */
  readonly secretsOf?: string
  /** The configuration of a running server that is read again. */
  readonly running?: Effective | undefined
}

/** Ends the program with a list of all errors if the configuration is not valid. */
export async function effectiveConfig(file: string | undefined, use: ConfigUse): Promise<Effective> {
  const result = await loadServerConfig(file, use)
  if (!result.ok) throw exit(exitCodes.usage, result.faults.join('\n'))
  return result
}

export async function loadServerConfig(file: string | undefined, use: ConfigUse): Promise<ConfigResult> {
  const { flags = {}, env = process.env, opensSecrets, secretsOf, running } = use
  const { loadConfig } = await import('../../base/config/load.ts')
  if (running !== undefined && file !== undefined && isPipe(file))
    throw exit(exitCodes.usage, `${file} is a pipe, so the configuration cannot be read again.`)
  const readSecret = !opensSecrets ? undefined : running === undefined ? readSecretFile : rereadingFor(running)
  const named = file === undefined ? undefined : { name: file, text: readConfigFile(file) }
  return loadConfig({
    file: named,
    env,
    flags,
    readSecret,
    secretsOf,
    opensSecrets: typeof opensSecrets === 'function' ? opensSecrets : undefined
  })
}

/** Reading a pipe again would block the server until a program writes to it. */
const isPipe = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFIFO() === true

/**
 * A running server applies only a new password, so it needs no other file. It reads those that it can, to report their
 * change. It never touches the file of a key, which may be on a medium that was removed.
 */
const rereadingFor =
  ({ settings }: Effective): ReadSecret =>
  (path, name) => {
    const former = settings.get(name)?.value as string | undefined
    if (isEncryptionKey(name)) return former
    try {
      if (!isPipe(path)) return readTextFile(path)
      if (path === settings.get(`${name}_file` as KeyName)?.value) return former
      throw new Error(`${path} is a pipe, which is read only at the start`)
    } catch (error) {
      if (name === 'auth.password') throw error
      return former
    }
  }

function readConfigFile(file: string): string {
  try {
    return readTextFile(file)
  } catch (error) {
    const hint = codeOf(error) === 'EISDIR' ? ' "varve serve --data-dir" takes a data directory.' : ''
    const why = messageOf(error).replace(file, () => withoutSecrets(file))
    throw exit(exitCodes.usage, `The configuration cannot be read: ${why}.${hint}`)
  }
}
