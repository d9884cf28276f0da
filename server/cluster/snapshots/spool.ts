// Spool: the entries that are committed during a transfer, if the leader has little room for them. The receiver fetches
// them into `incoming/log/`, and passes them to its core as appends once the snapshot is installed.
//
//   file `<first>-<last>` := crc uint32 LE · term float64 LE · term of entry first - 1 float64 LE · records of the log
//
// 1. The files have consecutive entries, which the leader of `term` has committed. So every leader from that term on has
//    them too, and they may be appended and acknowledged in its name.
// 2. An entry is reported to the other members, which may then drop it, only when it is on disk.
// 3. If anything fails, the files are removed, and a newer snapshot follows if the log does not suffice.
import { dirname, join } from 'node:path'
import native from '#native'
import { type Fields, sleep } from '../../../lib/internal/base.ts'
import { entriesOf } from '../../../lib/internal/member.ts'
import { countOf } from '../../base/peers/calls.ts'
import { type LogIndex, none } from '../raft/types.ts'
import type { SnapshotContext } from './context.ts'
import { realFiles, type StagingFiles } from './files.ts'
import { spoolName, stagingPath } from './staging.ts'

export interface Span {
  readonly first: LogIndex
  readonly last: LogIndex
}

const headBytes = 20
const fetchBytes = 1 << 20
const fetchMs = 1_000
const pollMs = 5
/** The replay is given up if a file is not applied within this time, although there is a leader. */
const replayMsMax = 30_000
/** The files leave this many reserves of the disk free, besides the room for the rest of the snapshot. */
const reservesLeft = 2

export class Spool {
  readonly #context: SnapshotContext
  readonly #files: StagingFiles
  readonly #path: string
  #spans: Span[] = []
  /** The fetching in progress ends when this changes. */
  #run: object | undefined
  #writing: Promise<unknown> = Promise.resolve()
  #isClosed = false
  isReplaying = false

  constructor(context: SnapshotContext) {
    this.#context = context
    this.#files = context.files ?? realFiles
    this.#path = join(stagingPath(context.directory), spoolName)
    context.calls.handle('snapshot.entries', ({ first }) => this.#serve(countOf(first)))
  }

  /** Reads which entries are here. REQUIRES: nothing is being fetched or replayed. */
  async load(): Promise<Span | undefined> {
    await this.#writing
    const names = await this.#files.list(this.#path).catch(() => [])
    const spans = names.map((name) => name.split('-').map(Number)).map(([first = 0, last = 0]) => ({ first, last }))
    spans.sort((a, b) => a.first - b.first)
    // A crash may have torn the last file.
    const newest = spans.at(-1)
    if (newest !== undefined && (await this.#read(newest).catch(() => undefined)) === undefined) {
      await this.#files.remove(this.#pathOf(newest))
      spans.pop()
    }
    this.#spans = spans
    if (!spans.every(({ first }, at) => at === 0 || first - 1 === spans[at - 1]?.last)) await this.clear()
    const first = this.#spans[0]?.first
    const last = this.#spans.at(-1)?.last
    return first === undefined || last === undefined ? undefined : { first, last }
  }

  /** Removes the files that a snapshot up to this entry makes useless. REQUIRES: as for `load`. */
  async dropUpTo(index: LogIndex): Promise<void> {
    await this.load()
    const useless = this.#spans.filter(({ last }) => last <= index)
    this.#spans = this.#spans.slice(useless.length)
    for (const span of useless) await this.#files.remove(this.#pathOf(span))
  }

  /** Fetches the entries after this one until `stop`. `missingBytes`: what the snapshot still needs of the disk. */
  async fetchAfter(index: LogIndex, missingBytes: () => number): Promise<void> {
    await this.dropUpTo(index)
    if (!this.#continues(index)) await this.clear()
    this.#startFetching(index, missingBytes)
  }

  stop(): void {
    this.#run = undefined
    this.#context.store.catchUps.noteSpooled(undefined)
  }

  /** Starts to replay the entries if they continue the applied ones, and returns whether they do. */
  replay(): boolean {
    const { index } = this.#context.member.applied
    if (this.isReplaying || !this.#continues(index)) return this.isReplaying
    this.isReplaying = true
    this.#startFetching(index, () => 0)
    const end = async (): Promise<void> => {
      this.stop()
      // After a restart, the replay continues.
      if (!this.#isClosed) await this.clear().catch(() => undefined)
      this.isReplaying = false
    }
    this.#replayAll().then(end, end)
    return true
  }

  close(): void {
    this.#isClosed = true
    this.stop()
  }

  #serve(first: LogIndex): Fields {
    const { member, store, counts } = this.#context
    const { id, leader, term, commit } = store.raftStatus
    // Entries up to the applied one are in the log as they were committed.
    const last = Math.min(commit, member.applied.index)
    const termBefore = member.log.term(first - 1)
    if (id !== leader || first > last || termBefore === undefined || !member.hasLittleRoomForLog) return {}
    const records = member.log.readRecords(first, fetchBytes)
    counts.sentBytes += records.length
    return { records, last, term, termBefore }
  }

  #continues(index: LogIndex): boolean {
    const oldest = this.#spans[0]
    const newest = this.#spans.at(-1)
    return oldest !== undefined && newest !== undefined && oldest.first <= index + 1 && newest.last > index
  }

  #startFetching(index: LogIndex, missingBytes: () => number): void {
    const { store, clock } = this.#context
    const run = {}
    this.#run = run
    store.catchUps.noteSpooled(this.#spans.at(-1)?.last)
    const fetchAll = async (): Promise<void> => {
      await this.#writing
      while (this.#run === run) {
        const last = this.#spans.at(-1)?.last
        const hasMore = await this.#fetch(run, (last ?? index) + 1, missingBytes()).catch(() => false)
        if (!hasMore) await sleep(clock, fetchMs)
      }
    }
    if (!this.#isClosed) void fetchAll()
  }

  /** Returns whether the leader has further entries. */
  async #fetch(run: object, first: LogIndex, missingBytes: number): Promise<boolean> {
    const { member, store, calls, counts } = this.#context
    const { leader } = store.raftStatus
    const { records, last, term, termBefore } = await calls.call(leader, 'snapshot.entries', { first })
    if (!(records instanceof Buffer)) return false
    counts.receivedBytes += records.length
    const roomBytes = (await member.spaceBytes()) - missingBytes - reservesLeft * member.reserveBytes
    if (records.length > roomBytes || this.#run !== run) return false
    const span = { first, last: Math.min(countOf(last), entriesOf(records).at(-1)?.index ?? 0) }
    const bytes = Buffer.concat([Buffer.alloc(headBytes), records])
    bytes.writeDoubleLE(countOf(term), 4)
    bytes.writeDoubleLE(countOf(termBefore), 12)
    bytes.writeUInt32LE(checksumOf(bytes))
    const written = this.#write(span, bytes)
    this.#writing = written.catch(() => undefined)
    await written
    if (this.#run === run) store.catchUps.noteSpooled(span.last)
    return span.last < countOf(last) && records.length >= fetchBytes / 2
  }

  async #write(span: Span, bytes: Buffer): Promise<void> {
    const { member } = this.#context
    await this.#files.makeDirectory(this.#path)
    try {
      await member.appendTo(this.#pathOf(span), false, bytes)
      await member.syncDirectory(this.#path)
    } catch (error) {
      await this.#files.remove(this.#pathOf(span))
      throw error
    }
    this.#spans.push(span)
  }

  async #replayAll(): Promise<void> {
    const { member } = this.#context
    for (let span = this.#spans[0]; span !== undefined && !this.#isClosed; span = this.#spans[0]) {
      if (span.last > member.applied.index) await this.#apply(span)
      // The newest file tells from where to fetch.
      if (this.#spans.length === 1) return
      this.#spans.shift()
      await this.#files.remove(this.#pathOf(span))
    }
  }

  async #apply(span: Span): Promise<void> {
    const { member, store, clock } = this.#context
    const bytes = await this.#read(span)
    const logged = entriesOf(bytes.subarray(headBytes)).filter(({ index }) => index <= span.last)
    let endMs = clock.monotonicMs() + replayMsMax
    for (let { index } = member.applied; index < span.last; { index } = member.applied) {
      const { id: to, leader: from, term, commit } = store.raftStatus
      if (from === none) endMs = clock.monotonicMs() + replayMsMax
      if (this.#isClosed || clock.monotonicMs() > endMs) throw new Error('The entries were not applied.')
      if (commit === index && from !== none && term >= bytes.readDoubleLE(4) && index >= span.first - 1) {
        const logTerm = logged[index - span.first]?.term ?? bytes.readDoubleLE(12)
        const entries = logged.slice(index + 1 - span.first)
        store.receiveLogged({ kind: 'append', to, from, term, index, logTerm, commit: span.last }, entries)
      }
      await sleep(clock, pollMs)
    }
  }

  async #read(span: Span): Promise<Buffer> {
    const { member } = this.#context
    const path = this.#pathOf(span)
    const bytes = await member.readPart(path, 0, await member.sizeOf(path))
    if (bytes.length < headBytes || bytes.readUInt32LE() !== checksumOf(bytes)) throw new Error(`${path} is damaged.`)
    return bytes
  }

  async clear(): Promise<void> {
    await this.#writing
    this.#spans = []
    await this.#files.remove(this.#path)
    // Otherwise a power cut may bring back these files and the installed tables, and leave no room to open the database.
    await this.#context.member.syncDirectory(dirname(this.#path)).catch(() => undefined)
  }

  #pathOf({ first, last }: Span): string {
    return join(this.#path, `${first}-${last}`)
  }
}

const checksumOf = (bytes: Buffer): number => native.crc32c(bytes.subarray(4), 0) >>> 0
