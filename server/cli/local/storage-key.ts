// The keys of encrypted data directories, for the command that runs. They come from --storage-key-file, else from the
// variables, else from the configuration file of -f. No flag takes a key itself, because other accounts can see arguments.
import type { Command } from 'commander'
import type { RestoreOptions } from '../../../lib/index.ts'
import { noop } from '../../../lib/internal/base.ts'
import { inspectLevels, type KeyOption, parseKey } from '../../../lib/internal/tools.ts'
import { keyFileFault } from '../../base/config/readers.ts'
import { codeOf, exit, exitCodes, messageOf } from '../terminal/exit.ts'
import { effectiveConfig } from './server-config.ts'
import { readTextFile } from './text-file.ts'

interface KeyFlags {
  readonly storageKeyFile?: readonly string[]
  readonly allowPlain?: boolean
  readonly file?: string | undefined
}

/** The files are read when a key is first needed, and only once, because they may be pipes. */
const running: { flags: KeyFlags; keys?: Promise<Buffer[]> | undefined } = { flags: {} }

/** Gives the flag to a command that opens a data directory. `varve serve` has its own, which is a key of its configuration. */
export function addKeyFlag(command: Command): void {
  const takesDirectory =
    command.registeredArguments.some((argument) => /^dir\b/.test(argument.name())) ||
    command.options.some(({ long }) => long === '--dir')
  if (!takesDirectory || ['certs', 'serve'].includes(command.name())) return
  command.option(
    '--storage-key-file <file>',
    'file with the key of an encrypted database; can be repeated (default: VARVE_STORAGE_ENCRYPTION_KEY or …_KEY_FILE)',
    (file: string, earlier: readonly string[] = []) => [...earlier, file]
  )
}

/** Runs before the action of each command. */
export function takeKeyFlags(command: Command): void {
  const hasConfig = command.options.some(({ flags }) => flags.endsWith('--file <config.yaml>'))
  running.flags = { ...command.opts<KeyFlags>(), ...(!hasConfig && { file: undefined }) }
  running.keys = undefined
}

export function readKeyFile(flag: string, file: string): Buffer {
  try {
    return parseKey(readTextFile(file), `The content of ${file}`)
  } catch (error) {
    throw exit(exitCodes.usage, `${flag}: ${keyFileFault(file, messageOf(error))}`)
  }
}

async function readKeys({ storageKeyFile, file }: KeyFlags): Promise<Buffer[]> {
  if (storageKeyFile !== undefined) return storageKeyFile.map((path) => readKeyFile('--storage-key-file', path))
  // Without their file, the other variables of a server may be no valid configuration.
  const { VARVE_STORAGE_ENCRYPTION_KEY, VARVE_STORAGE_ENCRYPTION_KEY_FILE } = process.env
  if (!file && !VARVE_STORAGE_ENCRYPTION_KEY && !VARVE_STORAGE_ENCRYPTION_KEY_FILE) return []
  const env = file === undefined ? { VARVE_STORAGE_ENCRYPTION_KEY, VARVE_STORAGE_ENCRYPTION_KEY_FILE } : process.env
  const { storage } = (await effectiveConfig(file, { env, opensSecrets: true, secretsOf: 'storage' })).config
  return storage.encryptionKey === undefined ? [] : [parseKey(storage.encryptionKey)]
}

function storageKeys(): Promise<Buffer[]> {
  running.keys ??= readKeys(running.flags)
  return running.keys
}

export const hasStorageKey = async (): Promise<boolean> => (await storageKeys()).length > 0

/** The error VARVE_ENCRYPTION_KEY if the key does not fit. Other errors are left to the code that opens the directory. */
export const keyFaultAt = (directory: string, key: KeyOption): Promise<unknown> =>
  inspectLevels(directory, noop, key).catch((error: unknown) =>
    codeOf(error) === 'VARVE_ENCRYPTION_KEY' ? error : undefined
  )

/** The option for opening a directory: the first key that fits, else the first one. */
export async function keyFor(directory: string, allowsPlain = running.flags.allowPlain): Promise<KeyOption> {
  const keys: KeyOption[] = (await storageKeys()).map((encryptionKey) => ({ encryptionKey }))
  if (allowsPlain) keys.push({})
  for (const key of keys.length > 1 ? keys : []) if ((await keyFaultAt(directory, key)) === undefined) return key
  return keys[0] ?? {}
}

export async function keysOfRestore(): Promise<Pick<RestoreOptions, 'storageKey' | 'allowPlain'>> {
  return (await hasStorageKey()) ? { storageKey: await storageKeys(), allowPlain: running.flags.allowPlain } : {}
}
