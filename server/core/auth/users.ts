// Users and their logins. The whole table is in memory, and a change is stored before it takes effect.
//
// 1. While no users exist, every connection has full access. Once there is a user, a connection has no access before it
//    logs in.
// 2. As soon as users exist, at least one user with a password can log in and run ACL SETUSER.
// 3. A connection holds the Identity of its user, so changed grants apply from its next command on.
// 4. A failed login costs one scrypt hash whether or not the user exists, so its duration does not reveal names. It costs
//    two while any user has both imported and other hashes. Repeating a login costs only a SHA-256.
// 5. A login that is known to be right passes the throttle, and a wrong one counts against its address only once. A
//    client with an old password therefore does not lock out the other clients at its address.
// 6. A login replaces the imported hash of its password (password.ts) without waiting for that write. If the write fails,
//    as on a follower or a full disk, the imported hash stays valid.

import { features, Registry, supports } from '../../../lib/internal/base.ts'
import type { CommandTable } from '../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { needsClusterVersion } from '../store/cluster-version.ts'
import type { SystemRecords } from '../store/store.ts'
import { type Access, fullAccess, noAccess } from './access.ts'
import { canRun, isPartialRole, standIn } from './command-rules.ts'
import { Denials } from './denials.ts'
import { Logins } from './logins.ts'
import {
  hashOf,
  importedHashOf,
  isAmong,
  isImported,
  newHashing,
  passwordBytesMax,
  replacedBytesMax,
  sha256Of
} from './password.ts'
import { applyRules, newUser } from './rules.ts'
import { Throttle } from './throttle.ts'
import {
  accessOfUser,
  decodeUser,
  encodeUser,
  isName,
  keyOfUser,
  type User,
  userKeys,
  withRevocations
} from './user.ts'

/** A user as its connections see it. `access` changes when the grants of the user change. */
export interface Identity {
  readonly name: string
  readonly access: Access
}

export type Login =
  | { readonly identity: Identity }
  | { readonly fault: 'wrong' }
  | { readonly fault: 'throttled'; readonly waitMs: number }

export interface UsersOptions {
  /** Where users are stored; undefined: they are only in memory and end with the process. */
  readonly records?: SystemRecords | undefined
  /** A monotonic clock. */
  readonly nowMs?: () => number
  readonly throttle?: Throttle
}

export interface ChangeContext {
  /** The commands that rules may name. */
  readonly commands?: CommandTable
  /** Undefined for a single server. */
  readonly clusterVersion?: number | undefined
}

interface KnownUser {
  user: User
  readonly identity: { readonly name: string; access: Access }
  /** For the hashes that logins here have found for imported ones, those imported hashes. */
  readonly predecessors: Map<string, string>
}

/** A login of the configuration that this member could not store as a follower. */
interface DeferredSeed {
  readonly name: string
  readonly password: Buffer
  /** The state and the passwords of each user at that time. */
  readonly logins: ReadonlyMap<string, string>
}

const loginOf = ({ isOn, hashes }: User): string => [isOn, ...hashes].join()

/** The hashes of a right password. */
interface Match {
  readonly hash: string
  /** The imported hash that `hash` is to replace, if any. */
  readonly imported: string | undefined
}

/** The user name of a connection that has not logged in, and the one that `AUTH password` uses. */
const defaultUser = 'default'
/** The maximum number of concurrent scrypt hashes. Each takes 16 MiB and a thread of the pool that also reads files. */
const hashingMax = 2
const hashingWaitingMax = 64
const reloadMs = 500

/** The reason why a member of 0.8.0 could not read one of the users, if so. */
function versionFault(users: readonly User[], clusterVersion: number | undefined): string | undefined {
  if (!supports(clusterVersion, features.partialRoles) && users.some(({ rules }) => rules.some(isPartialRole)))
    return needsClusterVersion(
      'for a role, write +@read +@write, or +@all. Without the roles before them, +@write and +@admin need',
      features.partialRoles
    )
  return undefined
}

export class Users {
  readonly denials = new Denials()
  readonly #records: SystemRecords | undefined
  readonly #throttle: Throttle
  /**
   * Counts the different logins that `#throttle` refused. Each refusal reveals that the password is not a known one, so
   * without this limit a throttled address could guess at full speed.
   */
  readonly #guesses: Throttle
  /** Counts the repetitions of each wrong login, by its digest. */
  readonly #repetitions: Throttle
  readonly #listeners = new Registry<() => void>()
  #listenerCount = 0
  readonly #logins = new Logins()
  readonly #known = new Map<string, KnownUser>()
  readonly #guest: { readonly name: string; access: Access } = { name: defaultUser, access: fullAccess }
  /** Hashing parameters for logins with an unknown name, so that they take as long as logins of existing users. */
  readonly #decoyHashing = newHashing()
  readonly #hashQueue: (() => void)[] = []
  /** Login attempts in progress, by the digest of name and password. */
  readonly #attempts = new Map<string, Promise<Login>>()
  #hashing = 0
  #isSeeded = false
  #deferredSeed: DeferredSeed | undefined
  /** The end of the queue of changes, which run one after the other. */
  #lastChange: Promise<unknown> = Promise.resolve()
  #reloadTimer: NodeJS.Timeout | undefined

  constructor({ records, nowMs = () => Math.floor(performance.now()), throttle }: UsersOptions = {}) {
    this.#records = records
    this.#throttle = throttle ?? new Throttle({ nowMs })
    this.#guesses = new Throttle({ nowMs, address: { burst: 100, refillMs: 5_000 } })
    this.#repetitions = new Throttle({ nowMs })
  }

  /** Calls the listener whenever the rights of a user may have changed, until the returned function is called. */
  onChange(listener: () => void): () => void {
    const id = this.#listenerCount++
    this.#listeners.add(id, listener)
    return () => this.#listeners.delete(id)
  }

  #changed(): void {
    for (const listener of this.#listeners.values()) listener()
  }

  /** Creates the table from the stored records. */
  static async open(options: UsersOptions): Promise<Users> {
    const users = new Users(options)
    const { records } = options
    const listed = (await records?.list(userKeys)) ?? []
    // Another member may have changed the records while `list` was waiting. From the registration of the listener on,
    // `#reload` handles changes, and the applied state read in the same turn of the event loop includes all changes
    // before it.
    records?.onChange?.(() => users.#reload())
    users.#replaceAll(records?.listApplied?.(userKeys) ?? listed)
    return users
  }

  /**
   * Another member of the cluster changed the users. The locally applied state takes effect immediately, because a
   * member that cannot reach the others must not admit a removed user. If reading fails, it is tried again later.
   */
  #reload(): void {
    clearTimeout(this.#reloadTimer)
    try {
      const applied = this.#records?.listApplied?.(userKeys)
      if (applied === undefined) return
      // Another record may have changed, such as that of a shard, and the listeners visit all connections.
      const isSame = JSON.stringify(applied.map(([, value]) => value)) === JSON.stringify(this.list().map(encodeUser))
      if (!isSame) this.#replaceAll(applied)
    } catch {
      this.#reloadTimer = setTimeout(() => this.#reload(), reloadMs).unref()
    }
  }

  #replaceAll(records: readonly (readonly [key: string, value: unknown])[]): void {
    const stored = records.map(([key, value]) => decodeUser(key, value))
    const names = new Set(stored.map(({ name }) => name))
    for (const name of [...this.#known.keys()]) if (!names.has(name)) this.#forget(name)
    for (const user of stored) this.#put(user)
    this.#changed()
  }

  #forget(name: string): void {
    const known = this.#known.get(name)
    if (known !== undefined) known.identity.access = noAccess
    this.#known.delete(name)
    if (this.isOpen) this.#guest.access = fullAccess
  }

  /** Whether no users exist, so that every connection has full access. */
  get isOpen(): boolean {
    return this.#known.size === 0
  }

  /** Whether Redis would still be open after the same steps: no password is configured, and no user is named `default`. */
  get isOpenInRedis(): boolean {
    return !this.#isSeeded && !this.#known.has(defaultUser)
  }

  /** The identity of connections that have not logged in. */
  get guest(): Identity {
    return this.#guest
  }

  /**
   * The identity of a user that logged in at another member. It has no access if this member does not know the user.
   */
  identityOf(name: string): Identity {
    if (this.isOpen) return this.#guest
    const known = this.#known.get(name)
    return known?.user.isOn === true ? known.identity : { name, access: noAccess }
  }

  get(name: string): User | undefined {
    return this.#known.get(name)?.user
  }

  /** A text that changes with the passwords of a user, but not when a login here has replaced an imported hash. */
  passwordsOf(name: string): string | undefined {
    const known = this.#known.get(name)
    return known && [...new Set(known.user.hashes.map((hash) => known.predecessors.get(hash) ?? hash))].join()
  }

  /** All users, sorted by name. */
  list(): readonly User[] {
    return [...this.#known.values()].map(({ user }) => user).sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** Checks a name and a password. The result does not tell which of them was wrong. `address` has no port. */
  async login(name: string, password: Buffer, address: string): Promise<Login> {
    if (this.isOpen) return name === defaultUser ? { identity: this.#guest } : { fault: 'wrong' }
    const digest = this.#logins.digestOf(name, password)
    // After a restart, all clients of a pool may log in at the same time. They share one attempt.
    const running = this.#attempts.get(digest)
    if (running !== undefined) return running
    const guessWaitMs = this.#guesses.waitOf(address)
    if (guessWaitMs > 0) return { fault: 'throttled', waitMs: guessWaitMs }
    const known = this.#known.get(name)
    const { right, wrong, unchecked } = this.#logins
    if (known !== undefined && right.has(digest, known.user)) return { identity: known.identity }
    if (wrong.has(digest, known?.user)) return this.#repeatedFailure(digest)
    const queueWaitMs = this.#hashQueue.length >= hashingWaitingMax ? 1_000 : 0
    const waitMs = this.#throttle.waitOf(address) || this.#throttle.waitOfAll() || queueWaitMs
    if (waitMs > 0) {
      if (!unchecked.has(digest, known?.user)) this.#guesses.count(address)
      unchecked.add(digest, known?.user)
      return { fault: 'throttled', waitMs }
    }
    this.#throttle.count(address)
    const attempt = this.#attempt(known, password, address, digest).finally(() => this.#attempts.delete(digest))
    this.#attempts.set(digest, attempt)
    return attempt
  }

  #repeatedFailure(digest: string): Login {
    const waitMs = this.#repetitions.waitOf(digest)
    if (waitMs > 0) return { fault: 'throttled', waitMs }
    this.#repetitions.count(digest)
    return { fault: 'wrong' }
  }

  async #attempt(known: KnownUser | undefined, password: Buffer, address: string, digest: string): Promise<Login> {
    const user = known?.user
    const match = await this.#match(user, password)
    if (match === undefined || known === undefined) {
      this.#logins.wrong.add(digest, user)
      this.#repetitions.count(digest)
      return { fault: 'wrong' }
    }
    // The user may have changed while the hash was computed.
    const { name, isOn, hashes } = known.user
    const hasPassword = hashes.some((each) => each === match.hash || each === match.imported)
    if (this.#known.get(name) !== known || !isOn || !hasPassword) return { fault: 'wrong' }
    this.#throttle.forgive(address)
    this.#logins.right.add(digest, known.user)
    if (match.imported !== undefined) {
      known.predecessors.set(match.hash, match.imported)
      this.#replaceHash(name, match.imported, match.hash).catch(() => {})
    }
    return { identity: known.identity }
  }

  /** Undefined if the password is wrong, or the user cannot log in. */
  async #match(user: User | undefined, password: Buffer): Promise<Match | undefined> {
    const { hashes = [], hashing = this.#decoyHashing, isOn = false } = user ?? {}
    const start = password.subarray(0, passwordBytesMax)
    const plain = (): Promise<string> => this.#limited(() => hashOf(start, hashing))
    const needsBoth = [...this.#known.values()].some((each) => hasBothKinds(each.user))
    const hasImported = hashes.some(isImported)
    const [hash, imported] = await Promise.all([
      needsBoth || !hasImported ? plain() : undefined,
      needsBoth || hasImported ? this.#limited(() => importedHashOf(sha256Of(start), hashing)) : undefined
    ])
    if (!isOn || password.length > passwordBytesMax) return undefined
    if (imported !== undefined && isAmong(imported, hashes)) {
      if (password.length > replacedBytesMax) return { hash: imported, imported: undefined }
      return { hash: hash ?? (await plain()), imported }
    }
    return hash !== undefined && isAmong(hash, hashes) ? { hash, imported: undefined } : undefined
  }

  #replaceHash(name: string, imported: string, hash: string): Promise<void> {
    return this.#serialize(async () => {
      // A new leader may not have applied the last change of the user yet, which this write would undo.
      await this.#records?.list(keyOfUser(name))
      const user = this.get(name)
      if (user?.hashes.includes(imported) !== true) return
      await this.#write({ ...user, hashes: [...new Set(user.hashes.map((each) => (each === imported ? hash : each)))] })
    })
  }

  async #limited(compute: () => Promise<string>): Promise<string> {
    while (this.#hashing >= hashingMax) await new Promise<void>((resolve) => this.#hashQueue.push(resolve))
    this.#hashing++
    try {
      return await compute()
    } finally {
      this.#hashing--
      this.#hashQueue.shift()?.()
    }
  }

  /** Changes or creates a user by rules. Resolves with the reason if the change is refused, else with undefined. */
  change(name: string, rules: readonly Buffer[], context: ChangeContext = {}): Promise<string | undefined> {
    return this.#serialize(async () => {
      if (!isName(name)) return 'a name of a user is 1 to 16384 printable characters without spaces'
      const before = this.#known.get(name)?.user ?? newUser(name)
      const ruled = await applyRules(before, rules, context.commands)
      if ('fault' in ruled) return ruled.fault
      const fault = versionFault([ruled.user], context.clusterVersion) ?? this.#adminFault(name, ruled.user)
      if (fault !== undefined) return fault
      await this.#store(ruled.user)
      return undefined
    })
  }

  /** Replaces all users, one by one. Resolves with the reason if that is refused. REQUIRES: the names differ. */
  replace(users: readonly User[], clusterVersion?: number): Promise<string | undefined> {
    return this.#serialize(async () => {
      if (users.length === 0 && this.isOpen) return undefined
      if (!users.some(isAdmin)) return 'one of the users must be an admin'
      const fault = versionFault(users, clusterVersion)
      if (fault !== undefined) return fault
      for (const user of users.toSorted((a, b) => Number(isAdmin(b)) - Number(isAdmin(a)))) await this.#store(user)
      const names = new Set(users.map(({ name }) => name))
      for (const { name } of this.list()) if (!names.has(name)) await this.#delete(name)
      return undefined
    })
  }

  /** Removes a user. Resolves with the reason if that is not allowed, else with whether the user existed. */
  remove(name: string): Promise<string | boolean> {
    return this.#serialize(async () => {
      if (!this.#known.has(name)) return false
      const fault = this.#adminFault(name, undefined)
      if (fault !== undefined) return fault
      await this.#delete(name)
      return true
    })
  }

  /**
   * Creates the admin of the configuration, or resets it if its access or password differs: the operator who can edit
   * the configuration owns the data, so the configured password takes precedence over the stored user. The admin that
   * an earlier configuration has made under another name is turned off. On a follower it rejects, unless nothing has to
   * change, and leaves the change to `seedAsLeader`.
   */
  seed(name: string, password: Buffer): Promise<string | undefined> {
    this.#isSeeded = true
    return this.#serialize(async () => {
      const logins = new Map(this.list().map((user) => [user.name, loginOf(user)]))
      this.#deferredSeed = { name, password, logins }
      const fault = seedFault(name, password) ?? (await this.#seed(name, password))
      this.#deferredSeed = undefined
      return fault
    })
  }

  /**
   * Repeats a `seed` that has rejected, unless its configuration may be outdated: since then, the password of the admin
   * has changed, or its user was turned off, as happens when another takes its place.
   */
  seedAsLeader(): Promise<void> {
    return this.#serialize(async () => {
      if (this.#deferredSeed === undefined) return
      const { name, password, logins } = this.#deferredSeed
      // A new leader may not have applied the last change of the users yet.
      await this.#records?.list(userKeys)
      const admins = this.list().filter((user) => user.isConfigured || user.name === name)
      if (admins.every((user) => logins.get(user.name) === loginOf(user))) await this.#seed(name, password)
      this.#deferredSeed = undefined
    })
  }

  async #seed(name: string, password: Buffer): Promise<string | undefined> {
    const user = this.get(name)
    if (user === undefined || !accessOfUser(user).isUnrestricted || (await this.#match(user, password)) === undefined) {
      const rules = ['reset', 'on', 'allkeys', 'allchannels', '+@all'].map((rule) => Buffer.from(rule))
      const ruled = await applyRules(user ?? newUser(name), [...rules, Buffer.concat([Buffer.from('>'), password])])
      if ('fault' in ruled) return ruled.fault
      await this.#store({ ...ruled.user, isConfigured: true })
    } else if (!user.isConfigured) {
      // A server has to start also if it cannot write, as on a full disk. Its next start then adds the mark.
      await this.#store({ ...user, isConfigured: true }).catch((error: { readonly code?: string }) => {
        if (/^(NOT_LEADER|NO_LEADER|OUTCOME_UNKNOWN)$/.test(error.code ?? '')) throw error
      })
    }
    for (const { isConfigured, ...former } of this.list())
      if (isConfigured && former.name !== name) await this.#store({ ...former, isOn: false })
    return undefined
  }

  /**
   * Why a change must be refused because no admin would remain, or undefined. `changed` undefined: the user is removed.
   */
  #adminFault(name: string, changed: User | undefined): string | undefined {
    const others = [...this.#known.values()].map(({ user }) => user).filter((user) => user.name !== name)
    if ([...others, ...(changed === undefined ? [] : [changed])].some(isAdmin)) return undefined
    return this.isOpen
      ? 'the first user must be an admin: on >password allkeys allchannels +@all'
      : `${name} is the last admin: make another one first`
  }

  #store(user: User): Promise<void> {
    return this.#write(withRevocations(user, this.get(user.name)))
  }

  async #write(user: User): Promise<void> {
    await this.#records?.put(keyOfUser(user.name), encodeUser(user))
    this.#put(user)
    this.#changed()
  }

  async #delete(name: string): Promise<void> {
    await this.#records?.del(keyOfUser(name))
    this.#forget(name)
    this.#changed()
  }

  #put(user: User): void {
    const access = accessOfUser(user)
    const known = this.#known.get(user.name)
    if (known === undefined)
      this.#known.set(user.name, { user, identity: { name: user.name, access }, predecessors: new Map() })
    else {
      known.user = user
      known.identity.access = access
    }
    this.#guest.access = noAccess
  }

  #serialize<Result>(change: () => Promise<Result>): Promise<Result> {
    const result = this.#lastChange.then(change)
    this.#lastChange = result.catch(() => {})
    return result
  }
}

export function loginFault(login: Exclude<Login, { readonly identity: Identity }>): Reply {
  switch (login.fault) {
    case 'wrong':
      return errorReply('invalid username-password pair or user is disabled.', 'WRONGPASS')
    case 'throttled':
      return errorReply(`too many logins failed, try again in ${Math.ceil(login.waitMs / 1_000)} s`, 'BUSY')
  }
}

const hasBothKinds = ({ hashes }: User): boolean => hashes.some(isImported) && !hashes.every(isImported)

const setUser = standIn('ACL SETUSER', 'admin')
const isAdmin = (user: User): boolean => user.isOn && user.hashes.length > 0 && canRun(user, setUser)

/** Why `Users.seed` refuses this login. */
export function seedFault(name: string, password: Buffer): string | undefined {
  if (!isName(name)) return 'a name of a user is 1 to 16384 printable characters without spaces'
  if (password.length > 0 && password.length <= passwordBytesMax) return undefined
  return `the password of ${name} has 1 to ${passwordBytesMax} bytes`
}
