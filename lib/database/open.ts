// open: opens the database in a directory. TypeScript derives the types of its keys and values from the encodings in
// the options.

import native from '#native'
import { startArchiver } from '../backup/archiving.ts'
import { invalid } from '../base/errors.ts'
import type { EncodingsFor, KeyEncoding, KeyOf, OptionsFor, ValueEncoding, ValueOf } from '../bytes/encodings.ts'
import { ExpiryLogger } from '../changes/expiry-logger.ts'
import { closeParts } from '../components/closing.ts'
import { Parts } from '../components/components.ts'
import { type Role, recover } from '../components/recovery.ts'
import { shrinkAtOpen } from '../components/shrinking.ts'
import { Disk } from '../disk/fs.ts'
import { refuseOtherStore } from '../disk/other-stores.ts'
import { OpenLogs } from '../engine/log/open-logs.ts'
import { IndexedSpace } from '../indexes/indexed-space.ts'
import { IndexStore } from '../indexes/store.ts'
import { type Environment, type OpenOptions, realEnvironment, type Settings, settingsOf } from '../options/options.ts'
import { SharedParts } from '../sharing/processes/components.ts'
import { FollowingParts } from '../sharing/readers/components.ts'
import { sharedName } from '../sharing/rpc/messages.ts'
import { AttachedParts } from '../sharing/threads/components.ts'
import { Host } from '../sharing/threads/owner.ts'
import { Database } from './database.ts'

const openLogs = new OpenLogs()

/**
 * Opens the database in a directory, and creates the directory and the database if they are missing.
 *
 * @throws VarveError: VARVE_LOCKED, VARVE_NOT_FOUND, VARVE_EXISTS, VARVE_CORRUPTION, VARVE_UNSUPPORTED,
 * VARVE_INVALID_ARGUMENT, VARVE_MEMBER, VARVE_OTHER_STORE, VARVE_IO_ERROR
 * @example
 * import { open } from 'varve'
 * await using db = await open('./data', { valueEncoding: 'json' })
 * await db.put('lake', { depth: 12 })
 */
export function open<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
  path: string,
  options?: OpenOptions<AskedKey, AskedValue>
): Promise<Database<KeyOf<AskedKey, string>, ValueOf<AskedValue, string>>>
/**
 * Opens the database in a directory, with explicit types of keys and values:
 * `open<string, User>('./data', { valueEncoding: 'json' })`.
 */
export function open<Key, Value>(
  path: string,
  ...options: OptionsFor<Omit<OpenOptions, 'keyEncoding' | 'valueEncoding'> & EncodingsFor<Key, Value>>
): Promise<Database<Key, Value>>
export async function open(path: string, options?: OpenOptions): Promise<Database<unknown, unknown>> {
  if (options?.shared === true) return openShared(path, options, false)
  const parts = await openMaintained(path, options, realEnvironment)
  if (parts.recovered.manifest !== undefined) await closingOnError(parts, share)
  return new Database<unknown, unknown>(parts)
}

/**
 * `open` with the option `shared`. A guest is a tool that lacks the options of the application, so it becomes the owner
 * only if no other process does.
 * @internal
 */
export async function openShared<Key, Value>(
  path: string,
  options: OpenOptions,
  isGuest: boolean
): Promise<Database<Key, Value>> {
  checkPath(path)
  const openOwned = (directory: string, given: OpenOptions) => openMaintained(directory, given, realEnvironment)
  return new Database<Key, Value>(
    await SharedParts.open(path, settingsOf({ ...options, shared: true }), { openOwned, isGuest })
  )
}

/**
 * `open` with a file system, executor and random source that the caller provides.
 * @internal
 */
export async function openIn<Key, Value>(
  path: string,
  options: OpenOptions | undefined,
  environmentOf: (settings: Settings) => Environment
): Promise<Database<Key, Value>> {
  return new Database<Key, Value>(await openMaintained(path, options, environmentOf))
}

// Also declares the stored indexes by field, which may begin to write.
async function openMaintained(
  path: string,
  options: OpenOptions | undefined,
  environmentOf: (settings: Settings) => Environment
): Promise<Parts> {
  const parts = await openParts(path, options, environmentOf, 'standalone')
  if (parts.recovered.manifest !== undefined) await closingOnError(parts, IndexedSpace.maintainAll)
  return parts
}

/**
 * Opens a directory in the given role, and returns the parts of the open database.
 * @internal
 */
export async function openParts(
  path: string,
  options: OpenOptions | undefined,
  environmentOf: (settings: Settings) => Environment,
  role: Role
): Promise<Parts> {
  checkPath(path)
  const settings = settingsOf(options)
  const environment = environmentOf(settings)
  let parts: Parts
  try {
    const outside = new Disk(environment.fs, environment.executor)
    // This runs before the first await, because the process may change its working directory later.
    const directory = outside.absolute(path)
    await refuseOtherStore(outside, directory)
    parts = await partsOf(directory, settings, environment, role)
  } catch (error) {
    native.release(environment.executor)
    throw error
  }
  await closingOnError(parts, load)
  if (parts.recovered.manifest !== undefined) {
    await shrinkAtOpen(parts)
    parts.health.check()
    parts.collectionSweeper.start()
    const { archive } = settings
    if (archive !== undefined && role !== 'joining') {
      await closingOnError(parts, async () => startArchiver(parts, archive, () => environmentOf(settings)))
    }
  }
  if (parts.settings.logExpiries && parts.recovered.manifest !== undefined && role === 'standalone') {
    await closingOnError(parts, async () => void new ExpiryLogger(parts.history, new IndexStore(parts)).run())
  }
  return parts
}

function checkPath(path: string): void {
  if (typeof path !== 'string' || path === '') throw invalid('open takes the path of a directory.')
  if (path.includes('\0')) throw invalid('A path must not contain a null character.')
}

async function partsOf(directory: string, settings: Settings, environment: Environment, role: Role): Promise<Parts> {
  if (settings.attach) return AttachedParts.open(directory, settings, environment)
  const follows = !settings.lock && !settings.errorIfExists && (role === 'standalone' || role === 'observer')
  const following = follows ? await FollowingParts.open(directory, settings, environment, role) : undefined
  return following ?? new Parts(directory, settings, environment, await recover(directory, settings, environment, role))
}

// Reads the names of the spaces and the records of the indexes.
async function load(parts: Parts): Promise<void> {
  if (parts.settings.attach) return (parts as AttachedParts).greet()
  await parts.spaces.load()
  if (parts.spaces.isLoaded) parts.spaceCompressions.prune(parts.spaces)
  if (parts.recovered.version.member === undefined) await IndexedSpace.load(parts)
}

// Lets other threads attach, and counts the log among those of this thread.
async function share(parts: Parts): Promise<void> {
  parts.log.shareDescriptors(openLogs)
  const host = new Host(parts, await sharedName(parts.recovered.disk, parts.directory))
  parts.endSharing = () => host.close()
}

async function closingOnError(parts: Parts, step: (parts: Parts) => Promise<void>): Promise<void> {
  try {
    await step(parts)
  } catch (error) {
    await closeParts(parts).catch(() => undefined)
    throw error
  }
}
