// The keys of encrypted data directories, for the command that runs. They come from --storage-key-file, else from the
// variables, else from the configuration file of -f. No flag takes a key itself, because other accounts can see arguments.
import type { Command } from 'commander'
import type { RestoreOptions } from '../../../lib/index.ts'
import { noop } from '../../../lib/internal/base.ts'
import { inspectLevels, type KeyOption, parseKey } from '../../../lib/internal/tools.ts'
import { misnamedVariables } from '../../base/config/environment.ts'
import { readKeyFile, secretFileFault } from '../../base/config/secret-files.ts'
import { codeOf, exit, exitCodes } from '../terminal/exit.ts'
import { say } from '../terminal/output.ts'
import { effectiveConfig } from './server-config.ts'

type KeysOfCopies = Pick<RestoreOptions, 'storageKey' | 'allowPlain'>

interface KeyFlags {
  readonly storageKeyFile?: readonly string[]
  readonly allowPlain?: boolean
  readonly file?: string | undefined
}

/** The files are read when a key is first needed, and only once, because they may be pipes. */
const running: { flags: KeyFlags; keys?: Promise<Buffer[]> | undefined; isUsed?: boolean } = { flags: {} }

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
  running.isUsed = command.name() === 'serve'
}

/** Runs after the action of each command. Its user may believe that the key was checked, or has encrypted an export. */
export function warnOfUnusedKey(): void {
  if (running.flags.storageKeyFile !== undefined && running.isUsed !== true)
    say('--storage-key-file was not used, because this command has opened no database. It has checked no key.')
}

export function keyInFile(flag: string, file: string): Buffer {
  try {
    return parseKey(readKeyFile(file))
  } catch (error) {
    throw exit(exitCodes.usage, `${flag}: ${secretFileFault(file, error, 'key')}.`)
  }
}

async function readKeys({ storageKeyFile, file }: KeyFlags): Promise<Buffer[]> {
  if (storageKeyFile !== undefined) return storageKeyFile.map((path) => keyInFile('--storage-key-file', path))
  // Without their file, the other variables of a server may be no valid configuration.
  const { VARVE_STORAGE_ENCRYPTION_KEY, VARVE_STORAGE_ENCRYPTION_KEY_FILE } = process.env
  if (!file && (VARVE_STORAGE_ENCRYPTION_KEY ?? VARVE_STORAGE_ENCRYPTION_KEY_FILE) === undefined) return []
  const env = file === undefined ? { VARVE_STORAGE_ENCRYPTION_KEY, VARVE_STORAGE_ENCRYPTION_KEY_FILE } : process.env
  const { storage } = (await effectiveConfig(file, { env, opensSecrets: true, secretsOf: 'storage' })).config
  return storage.encryptionKey === undefined ? [] : [parseKey(storage.encryptionKey)]
}

function warnOfMissingKey(): void {
  for (const { warning } of misnamedVariables(process.env, 'storage.encryption_key')) say(warning)
}

function givenKeys(): Promise<Buffer[]> {
  running.keys ??= readKeys(running.flags).then((keys) => {
    if (keys.length === 0) warnOfMissingKey()
    return keys
  })
  return running.keys
}

function storageKeys(): Promise<Buffer[]> {
  running.isUsed = true
  return givenKeys()
}

export const hasStorageKey = async (): Promise<boolean> => (await givenKeys()).length > 0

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

export async function keysOfRestore(): Promise<KeysOfCopies> {
  return (await hasStorageKey()) ? { storageKey: await storageKeys(), allowPlain: running.flags.allowPlain } : {}
}

/**
 * Copies are verified only with the keys of --storage-key-file. The variables and the configuration have the present key
 * of a server, which does not open the copies from before its last change, and whose file may be on another machine.
 */
export async function keysOfVerification(isKeyConfigured: boolean): Promise<KeysOfCopies> {
  if (running.flags.storageKeyFile !== undefined) return keysOfRestore()
  const { VARVE_STORAGE_ENCRYPTION_KEY, VARVE_STORAGE_ENCRYPTION_KEY_FILE } = process.env
  if (isKeyConfigured || VARVE_STORAGE_ENCRYPTION_KEY || VARVE_STORAGE_ENCRYPTION_KEY_FILE)
    say("The server's key is not used for backups. To check that a key opens them, give it with --storage-key-file.")
  else warnOfMissingKey()
  return {}
}
