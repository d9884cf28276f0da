// World: a database, its model and its mirrors, through restarts and crashes. It keeps each state since the last one
// that is certainly on disk, because a crash may go back to any of them.

import native from '#native'
import type { Components } from '../../../../lib/components/components.ts'
import { openIn } from '../../../../lib/database/open.ts'
import type { OpenOptions } from '../../../../lib/index.ts'
import { keyOption } from '../../../../lib/options/values.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { idsOf, withTinyCache } from '../databases.ts'
import { fieldsIn, hashSpace } from './hashes.ts'
import { Host } from './host.ts'
import { asText, type Db, Mirror, type MirrorPlan, spaceOf } from './mirror.ts'
import {
  addsDuplicate,
  emptyState,
  entryOf,
  fieldIndexes,
  functionIndexes,
  type Index,
  lineOf,
  liveIn,
  type State,
  type Stored,
  spaceIn,
  storedNames
} from './model.ts'
import { check, checkSame, codeOf, differenceOf, type Promised } from './promises.ts'

const KiB = 1024
/** More than any run writes. */
export const historyBytes = 64 << 20

const mirrorPlans: readonly MirrorPlan[] = [
  { space: '', prefix: '', keeps: 'token' },
  { space: '', prefix: '', keeps: 'sequence' },
  { space: 'people', prefix: '', keeps: 'sequence' },
  { space: 'people', prefix: 'a', keeps: 'token' },
  { space: 'notes', prefix: '', keeps: 'token' },
  { space: 'notes', prefix: 'b', keeps: 'sequence' }
]

export type Crash = 'kill' | 'power cut'

export class World {
  readonly host: Host
  readonly below: (n: number) => number
  readonly oneOf: <Choice>(choices: readonly Choice[]) => Choice
  readonly mirrors: readonly Mirror[]
  /** How often each kind of step and each notable outcome has occurred. */
  readonly counts: Map<string, number>
  /** What has happened, for the report of a failure. */
  readonly story: string[] = []
  /** The indexes by function that this start has declared, by space. */
  readonly declared = new Map<string, readonly Index[]>()
  /** Writes without the function of a unique index cause warnings. */
  readonly logger = { info: this.tell.bind(this), warn: this.tell.bind(this), error: this.tell.bind(this) }
  path: string
  stored: Stored = {}
  /** Only in an encrypted run: the key of the directory, and all keys so far. */
  encryptionKey: Buffer | undefined
  readonly keys: Buffer[] = []
  /** Called before each open. */
  moreOptions = async (): Promise<OpenOptions> => ({})
  /** Whether `logExpiries` was on for every put. */
  logsAllExpiries: boolean
  /** The last sequence at the moment when the date was moved. */
  sequenceAtJump: number | undefined
  #db: Db | undefined
  #isSync = false
  /** Whether a killed process may have left writes that are not on disk. */
  #wasKilled = false
  #life = { states: [emptyState], written: 0, durable: 0 }

  constructor(seed: number, counts: Map<string, number>) {
    const { below, oneOf } = drawsOf(randomOf(seed))
    this.below = below
    this.oneOf = oneOf
    this.counts = counts
    this.host = new Host(seed)
    this.path = this.host.newPath()
    this.mirrors = mirrorPlans.map((plan) => new Mirror(plan, (event) => this.count(event)))
    this.logsAllExpiries = seed % 2 === 0
  }

  get db(): Db {
    if (this.#db === undefined) throw new Error('The database is not open.')
    return this.#db
  }

  get state(): State {
    return this.#life.states.at(-1) as State
  }

  /** REQUIRES: the database is closed. */
  set state(state: State) {
    this.#life = { states: [state], written: 0, durable: 0 }
  }

  /** The options with which a restore gets the present key. */
  get restoreKeys(): { storageKey?: Buffer[] } {
    return this.encryptionKey === undefined ? {} : { storageKey: [this.encryptionKey, ...this.keys] }
  }

  newKey(): Buffer {
    this.keys.push(Buffer.alloc(32, `key ${this.keys.length}.`))
    return this.keys.at(-1) as Buffer
  }

  count(event: string): void {
    this.counts.set(event, (this.counts.get(event) ?? 0) + 1)
  }

  tell(detail: string): void {
    this.story.push(`    ${detail}`)
  }

  moveDate(ms: number): void {
    this.tell(`${ms} ms pass`)
    this.host.nowMs += ms
    this.sequenceAtJump = this.db.stats().log.lastSequence
  }

  /** The indexes that writes maintain. */
  indexesOf(space: string): Index[] {
    const { indexes } = spaceIn(this.state, space)
    return [...fieldIndexes.filter(({ name }) => indexes.includes(name)), ...(this.declared.get(space) ?? [])]
  }

  refuses(next: State): boolean {
    const { state } = this
    return [...next.keys()].some((name) => this.indexesOf(name).some((one) => addsDuplicate(state, next, name, one)))
  }

  /** Notes a call that leads to this state, unless a unique index has to refuse it. */
  async change(next: State, call: Promise<unknown>, sync = false): Promise<void> {
    const life = this.#life
    const isRefused = this.refuses(next)
    // A condition that fails writes nothing. Like a read, it does not show that the earlier writes are on disk.
    const at = isRefused || next === this.state ? 0 : life.states.push(next) - 1
    const error = await call.then(
      () => undefined,
      (error) => error
    )
    if (this.#db === undefined || life !== this.#life) return
    if (error !== undefined && codeOf(error) !== 'VARVE_DUPLICATE_KEY') throw error
    const sentence = isRefused ? 'A write of a duplicate was accepted.' : `A write without a duplicate fails: ${error}`
    check('a unique index refuses exactly the duplicates', isRefused === (error !== undefined), sentence)
    if (isRefused) this.count('a duplicate is refused')
    life.written = Math.max(life.written, at)
    if (sync || this.#isSync) life.durable = Math.max(life.durable, at)
  }

  /** Lets `work` use a process of a shared database. REQUIRES: the database is closed. */
  async through(db: Db, work: (world: World) => Promise<unknown>): Promise<void> {
    this.#db = db
    try {
      await work(this)
    } finally {
      this.#db = undefined
    }
  }

  /** Notes a call that is not acknowledged as a write. */
  assume(next: State): void {
    this.#life.states.push(next)
  }

  /** Opens the database, and finds out which of the possible states it has. */
  async open(given: Stored = {}): Promise<void> {
    const options: OpenOptions = {
      durability: this.oneOf(['os', 'os', 'interval', 'sync'] as const),
      memtableBytes: this.oneOf([16, 16, 64, 1024]) * KiB,
      blockCacheBytes: this.oneOf([0, 256 * KiB]),
      events: { flush: () => this.count('a flush'), compaction: () => this.count('a compaction') },
      ...keyOption(this.encryptionKey),
      ...(await this.moreOptions()),
      ...given
    }
    if (Object.keys(given).length === 0 && this.below(5) === 0) await this.#crashInOpen(options)
    this.tell(`open ${this.path} ${JSON.stringify({ ...options, events: undefined, encryptionKey: undefined })}`)
    const sized = options.blockCacheBytes === 0 ? withTinyCache(options, 4 * KiB) : options
    const opening = openIn<string, unknown>(
      this.path,
      { ...sized, valueEncoding: 'json', logger: this.logger },
      this.host.machine.environment
    )
    this.#db = await this.host.run(opening)
    this.tell(`it is at ${this.db.changes({ follow: false }).token}`)
    this.#wasKilled = false
    this.#isSync = options.durability === 'sync'
    this.stored = { ...this.stored, ...given, ...(given.historyBytes === 0 && { logExpiries: false }) }
    const { settings } = componentsOf(this.db)
    const names = storedNames.filter((name) => name in this.stored)
    const lines = (from: Stored): string[] => names.map((name) => `${name}: ${from[name]}`)
    checkSame('stored options stay in force', 'The options', lines(settings), lines(this.stored))
    const found = await this.host.run(describe(this.db))
    const { states } = this.#life
    const state = states.findLast((one) => differenceOf(found, linesOf(one)) === undefined)
    if (state !== this.state && state !== undefined) this.count('a crash loses writes')
    this.state = state ?? this.state
    if (state === undefined)
      await this.checkContent(this.db, `The database has none of ${states.length} possible states`)
    await this.host.run(this.#declareUnique())
  }

  /** A stored unique index by function refuses puts until this start has declared it. */
  async #declareUnique(): Promise<void> {
    const index = functionIndexes.find(({ unique }) => unique) as Index
    for (const name of this.state.keys()) {
      if (!spaceIn(this.state, name).indexes.includes(index.name)) continue
      const space = spaceOf(this.db, name)
      const outcome = String(await space.put('unchecked', {}).catch((error) => error))
      check('a declared index holds or rejects', outcome.includes('dropIndex'), `An unchecked put gets: ${outcome}`)
      this.tell(`declare '${name}' ${index.name} as ${index.source}`)
      const { ready } = space.index(index.name, index.source as never, { unique: true })
      await ready.catch((error) => check('no call fails', codeOf(error) === 'VARVE_DUPLICATE_KEY', String(error)))
      this.declared.set(name, [index])
    }
  }

  async #crashInOpen(options: OpenOptions): Promise<void> {
    const [kind, turns] = [this.#wasKilled ? 'kill' : 'power cut', this.below(60)] as const
    this.tell(`${kind} after ${turns} turns of an open`)
    this.count('a crash interrupts an open')
    const opening = openIn(this.path, { ...options, logger: this.logger }, this.host.machine.environment)
    opening.catch(() => undefined)
    await this.host.advance(turns)
    await this.#die(kind, async () => (await opening).close())
  }

  async #die(kind: Crash, end: () => Promise<unknown>): Promise<void> {
    const { fs } = this.host.machine
    // From here on, no write of the dead process reaches the disk.
    native.memoryFaults(fs, { atCall: 1, forever: true })
    if (kind === 'kill') native.memoryKill(fs)
    else native.memoryCrash(fs, this.below(3) === 0 ? 0 : 1 + this.below(2 ** 31))
    await this.host.run(end().catch(() => undefined))
    native.memoryFaults(fs, null)
    this.#wasKilled = kind === 'kill'
  }

  async checkContent(db: Db, what: string): Promise<void> {
    const found = await this.host.run(describe(db))
    const wanted = linesOf(this.state)
    checkSame('the database equals the model', what, data(found), data(wanted))
    checkSame('stored options stay in force', what, found.filter(isOption), wanted.filter(isOption))
  }

  async checkData(promised: Promised, copy: Db, state: State): Promise<void> {
    checkSame(promised, 'The copy', data(await this.host.run(describe(copy))), data(linesOf(state)))
  }

  async close(): Promise<void> {
    this.tell('close')
    await this.host.run(this.db.close())
    await this.host.run(Promise.all(this.mirrors.map((mirror) => mirror.leave(true))))
    this.#end()
    this.#life = { states: [this.state], written: 0, durable: 0 }
    for (const mirror of this.mirrors) mirror.isProvisional = false
  }

  async crash(kind: Crash): Promise<void> {
    const { db } = this
    const { states, written, durable } = this.#life
    this.tell(`${kind}: of ${states.length - 1} changes, ${written} are acknowledged and ${durable} durable`)
    this.#life = { states: states.slice(kind === 'kill' ? written : durable), written: 0, durable: 0 }
    const left = Promise.allSettled(this.mirrors.map((mirror) => mirror.leave()))
    this.#end()
    await this.#die(kind, () => Promise.allSettled([db.close(), left]))
    for (const mirror of this.mirrors) {
      if (mirror.isProvisional && kind === 'power cut') mirror.excuse ??= 'a power cut after its snapshot'
    }
  }

  #end(): void {
    this.#db = undefined
    this.declared.clear()
  }

  /** Lets the feeds refuse all present positions. */
  excuseAll(excuse: string): void {
    for (const mirror of this.mirrors) mirror.excuse ??= excuse
  }

  async end(): Promise<void> {
    try {
      if (this.#db !== undefined) await this.crash('kill')
    } finally {
      this.host.end()
    }
  }
}

const componentsOf = (db: Db): Components => Reflect.get(db, 'components')

const isOption = (line: string): boolean => line.startsWith('compression')
const data = (lines: string[]): string[] => lines.filter((line) => !isOption(line))

const headOf = (name: string, indexes: readonly string[], compression: string | null | undefined): string[] => [
  `space '${name}' with the indexes [${indexes}]`,
  `compression of '${name}': ${compression}`
]

function linesOf(state: State): string[] {
  const lines = [...state.keys()].sort().flatMap((name) => {
    const { indexes, compression } = spaceIn(state, name)
    return [...headOf(name, indexes.toSorted(), compression), ...liveIn(state, name).map(lineOf)]
  })
  return [...lines, `migrations: ${spaceIn(state, '').migrations}`]
}

/** `linesOf` for a database. */
async function describe(db: Db): Promise<string[]> {
  const ids = idsOf(db)
  const compressions = componentsOf(db).tree.version.options?.spaces
  const lines: string[] = []
  for (const name of ['', ...db.spaces()]) {
    const space = spaceOf(db, name)
    lines.push(...headOf(name, space.indexes(), compressions?.[ids.get(name) ?? -1]))
    if (name === hashSpace) lines.push(...(await fieldsIn(db)).map(lineOf))
    const entries = await space.iterator(asText).all()
    const withExpiry = await Promise.all(entries.map(([key]) => space.getEntry(key, asText)))
    lines.push(...entries.map(([key, text], i) => lineOf([key, { ...entryOf('', withExpiry[i]?.expiresAt), text }])))
  }
  const record = (await db.system.get('migrations')) as { names: string[] } | undefined
  return [...lines, `migrations: ${record?.names}`]
}
