// open: opens the database in a directory. TypeScript derives the types of its keys and values from the encodings in
// the options.

import native from '#native'
import { noop } from '../base/empty.ts'
import { invalid } from '../base/errors.ts'
import { warnIfUnheard } from '../base/events.ts'
import { isOptions } from '../base/known-options.ts'
import type { EncodingsFor, KeyEncoding, KeyOf, OptionsFor, ValueEncoding, ValueOf } from '../bytes/encodings.ts'
import { ExpiryLogger } from '../changes/expiry-logger.ts'
import { startArchiver } from '../components/archiving.ts'
import { closeComponents } from '../components/closing.ts'
import { Components } from '../components/components.ts'
import { localMode } from '../components/local-mode.ts'
import { lookForCollections } from '../components/presence.ts'
import { checkDirectory, type Role, recover } from '../components/recovery.ts'
import { shrinkAtOpen } from '../components/shrinking.ts'
import { checkPath } from '../disk/directory.ts'
import { Disk } from '../disk/fs.ts'
import { OpenLogs } from '../engine/log/open-logs.ts'
import { aheadAdvice, aheadMsMax } from '../engine/log/time.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import { IndexStore } from '../indexes/local/store.ts'
import { warnOfSlowCipher } from '../options/key-warnings.ts'
import {
  type Environment,
  type OpenOptions,
  optionNames,
  realEnvironment,
  type Settings,
  settingsOf
} from '../options/options.ts'
import { flag } from '../options/values.ts'
import { openSharingProcess } from '../sharing/processes/sharing-process.ts'
import { type Opens, threadOpens } from '../sharing/processes/thread-opens.ts'
import { openLiveReader } from '../sharing/readers/live-reader.ts'
import { openAttachedThread } from '../sharing/threads/attached-thread.ts'
import { ThreadOwner } from '../sharing/threads/owner.ts'
import { Database } from './database.ts'
import { afterCloses } from './pending-closes.ts'
import { directoryForDatabase } from './temporary-directory.ts'

const openLogs = new OpenLogs()

/** The options of `open` for a database without a path. */
export interface TemporaryOptions<
  AskedKey extends KeyEncoding = KeyEncoding,
  AskedValue extends ValueEncoding = ValueEncoding
> extends Omit<OpenOptions<AskedKey, AskedValue>, 'readOnly' | 'lock' | 'attach' | 'createIfMissing'> {
  /** Keeps the data in a new temporary directory, which `close` removes. After a crash, a later such open does. */
  readonly temporary: true
}

interface NotTemporary {
  /** Must not be true, because a temporary database has no path. */
  readonly temporary?: boolean | undefined
}

/**
 * Creates a database in a temporary directory, for example for a test.
 *
 * @example
 * import { open } from 'varve'
 * await using db = await open({ temporary: true })
 */
export function open<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
  options: TemporaryOptions<AskedKey, AskedValue>
): Promise<Database<KeyOf<AskedKey, string>, ValueOf<AskedValue, string>>>
/** Creates a database in a temporary directory, with an explicit type of values. */
export function open<Value>(
  options: Omit<TemporaryOptions, 'keyEncoding' | 'valueEncoding'> & EncodingsFor<string, Value>
): Promise<Database<string, Value>>
/** Creates a database in a temporary directory, with explicit types of keys and values. */
export function open<Key, Value>(
  options: Omit<TemporaryOptions, 'keyEncoding' | 'valueEncoding'> & EncodingsFor<Key, Value>
): Promise<Database<Key, Value>>
/**
 * Opens the database in a directory, and creates the directory and the database if they are missing. It first
 * waits for a `close` of that directory that has begun in this process.
 *
 * @throws VarveError: VARVE_LOCKED, VARVE_NOT_FOUND, VARVE_EXISTS, VARVE_CORRUPTION, VARVE_UNSUPPORTED,
 * VARVE_INVALID_ARGUMENT, VARVE_MEMBER, VARVE_OTHER_STORE, VARVE_ENCRYPTION_KEY, VARVE_IO_ERROR
 * @example
 * import { open } from 'varve'
 * await using db = await open('./data', { valueEncoding: 'json' })
 * await db.put('lake', { depth: 12 })
 */
export function open<AskedKey extends KeyEncoding = KeyEncoding, AskedValue extends ValueEncoding = ValueEncoding>(
  path: string,
  options?: OpenOptions<AskedKey, AskedValue> & NotTemporary
): Promise<Database<KeyOf<AskedKey, string>, ValueOf<AskedValue, string>>>
/** Opens the database in a directory, with an explicit type of values: `open<User>('./data', { valueEncoding: 'json' })`. */
export function open<Value>(
  path: string,
  ...options: OptionsFor<
    Omit<OpenOptions, 'keyEncoding' | 'valueEncoding'> & NotTemporary & EncodingsFor<string, Value>
  >
): Promise<Database<string, Value>>
/**
 * Opens the database in a directory, with explicit types of keys and values:
 * `open<string, User>('./data', { valueEncoding: 'json' })`.
 */
export function open<Key, Value>(
  path: string,
  ...options: OptionsFor<Omit<OpenOptions, 'keyEncoding' | 'valueEncoding'> & NotTemporary & EncodingsFor<Key, Value>>
): Promise<Database<Key, Value>>
export async function open(path: string | TemporaryOptions, given?: OpenOptions): Promise<Database<unknown, unknown>> {
  if (typeof path === 'object' && path?.temporary === true) return openTemporary(asOwnFields(path), given)
  checkPath('open', path)
  const options = asOwnFields(given)
  if (Object.hasOwn(options ?? {}, 'temporary')) return open(path, withoutTemporary(options))
  warnOfSlowCipher(options)
  return afterCloses(path, options, openDirectory)
}

/** Later steps spread the options, which would drop those that are inherited, or are getters of a class. */
function asOwnFields<Options>(options: Options): Options {
  if (!isOptions(options) || Object.getPrototypeOf(options) === Object.prototype) return options
  const known = optionNames.filter((name) => name in options).map((name) => [name, options[name]])
  return { ...options, ...Object.fromEntries(known) }
}

async function openDirectory(path: string, options: OpenOptions | undefined): Promise<Database<unknown, unknown>> {
  if (options?.shared === true) return withTimeChecked(await openShared(path, options, false))
  const components = await openMaintained(path, options, realEnvironment)
  if (components.recovered.manifest !== undefined) await closingOnError(components, share)
  return withTimeChecked(new Database<unknown, unknown>(components))
}

// The owner has told an attached thread's program, and a cluster converts the times of its clients.
async function withTimeChecked(database: Database<unknown, unknown>): Promise<Database<unknown, unknown>> {
  const components = Database.componentsOf(database)
  const { time, settings, tree, directory } = components
  if (settings.given.attach === true || tree.version.member !== undefined) return database
  await closingOnError(components, async () => {
    time.now()
    const aheadMs = time.leadMs
    if (aheadMs <= aheadMsMax) return
    const message =
      `The time of ${directory} is ${Math.round(aheadMs / 1000)} s ahead of the clock. A ttl still runs out, ` +
      `but an expiresAt comes that much too early, and is refused if the entry would be gone at once. ${aheadAdvice}`
    warnIfUnheard(components, 'time-ahead', { aheadMs, message })
    components.emit('time-ahead', { aheadMs, message })
  })
  return database
}

const temporaryUsage =
  'A temporary database has no path. Call open({ temporary: true }), with all options in that object.'

function withoutTemporary({ temporary, ...options }: OpenOptions & NotTemporary = {}): OpenOptions {
  if (flag('temporary', temporary, false)) throw invalid(temporaryUsage)
  return options
}

async function openTemporary(
  { temporary: _, ...options }: TemporaryOptions,
  further: unknown
): Promise<Database<unknown, unknown>> {
  if (further !== undefined) throw invalid(temporaryUsage)
  const { readOnly, attach, createIfMissing } = settingsOf(options)
  if (readOnly || attach || !createIfMissing)
    throw invalid('A temporary database is new, so it takes neither readOnly nor attach nor createIfMissing: false.')
  const directory = await directoryForDatabase()
  try {
    const database = await open(directory.path, options)
    Database.componentsOf(database).temporary = directory
    return database
  } catch (error) {
    await directory.remove().catch(noop)
    throw error
  }
}

/**
 * `open` with the option `shared`. A guest is a tool that lacks the options of the application, so it becomes the owner
 * only if no other process does.
 * @internal
 */
export async function openShared<Key, Value>(
  path: string,
  options: OpenOptions,
  isGuest: boolean,
  opens: Opens = threadOpens()
): Promise<Database<Key, Value>> {
  checkPath('open', path)
  const openOwned = (directory: string, given: OpenOptions) => openMaintained(directory, given, realEnvironment)
  return new Database<Key, Value>(
    await openSharingProcess(path, settingsOf({ ...options, shared: true }), { openOwned, isGuest, opens })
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
): Promise<Components> {
  const components = await openComponents(path, options, environmentOf, 'standalone')
  if (components.recovered.manifest !== undefined) await closingOnError(components, IndexedSpace.maintainAll)
  return components
}

/**
 * Opens a directory in the given role, and returns the components of the open database.
 * @internal
 */
export async function openComponents(
  path: string,
  options: OpenOptions | undefined,
  environmentOf: (settings: Settings) => Environment,
  role: Role
): Promise<Components> {
  checkPath('open', path)
  const settings = settingsOf(options)
  const environment = environmentOf(settings)
  let components: Components
  try {
    const outside = new Disk(environment.fs, environment.executor)
    // This runs before the first await, because the process may change its working directory later.
    const directory = outside.absolute(path)
    const { openFilesMax } = settings.limits
    if (openFilesMax !== undefined) native.limitOpenFiles(environment.fs, openFilesMax)
    // Any other open checks the directory when it enters it.
    if (settings.attach) await checkDirectory(outside, directory, settings)
    components = await createComponents(directory, settings, environment, role)
  } catch (error) {
    native.release(environment.executor)
    throw error
  }
  await components.crashGuard.load()
  await closingOnError(components, () => components.mode.load())
  if (components.recovered.manifest !== undefined) {
    if (components.recovered.isResumed !== true) await shrinkAtOpen(components)
    if (components.time.leadMs > 0) await components.anchorStore?.store()
    await components.health.begin()
    await lookForCollections(components)
    components.activation.whenActive(() => components.orphanGc.start())
    const { archive } = settings
    if (archive !== undefined && role !== 'joining') {
      await closingOnError(components, async () => startArchiver(components, archive, () => environmentOf(settings)))
    }
  }
  if (components.settings.logExpiries && components.recovered.manifest !== undefined && role === 'standalone') {
    await closingOnError(components, async () => {
      const logger = new ExpiryLogger(components.history, new IndexStore(components))
      components.shortRun.passes.push((stepsMax) => logger.finish(stepsMax))
      components.activation.whenActive(() => void logger.run())
    })
  }
  return components
}

async function createComponents(
  directory: string,
  settings: Settings,
  environment: Environment,
  role: Role
): Promise<Components> {
  if (settings.attach) return openAttachedThread(directory, settings, environment)
  const follows = !settings.lock && !settings.errorIfExists && (role === 'standalone' || role === 'inspector')
  const following = follows ? await openLiveReader(directory, settings, environment, role) : undefined
  if (following !== undefined) return following
  const recovered = await recover(directory, settings, environment, role)
  return new Components(directory, settings, environment, recovered, localMode)
}

// Lets other threads attach, and counts the log among those of this thread.
async function share(components: Components): Promise<void> {
  components.log.shareDescriptors(openLogs)
  const owner = new ThreadOwner(components, components.recovered.directoryId as string)
  components.stopServing = () => owner.close()
}

async function closingOnError(components: Components, step: (components: Components) => Promise<void>): Promise<void> {
  try {
    await step(components)
  } catch (error) {
    await closeComponents(components).catch(() => undefined)
    throw error
  }
}
