// ThreadReads: answers reads on an I/O thread, from its own attachment to the database.
//
// It answers a chunk of input as a whole or not at all (chunks.ts). The main thread gets every other chunk, as it would
// without threads. A read has no effect, so it does no harm to have tried it here.
import { performance } from 'node:perf_hooks'
import { deserialize } from 'node:v8'
import { type Database, open } from '../../../lib/index.ts'
import { CacheMiss, noop } from '../../../lib/internal/base.ts'
import type { Answer, Input, Reader, Report } from '../../base/net/threads/socket-host.ts'
import { keysOf } from '../../base/protocol/description.ts'
import type { Caller, ServerView } from '../commands/base/caller.ts'
import { answerTogether } from '../execute/fast-path.ts'
import { missesIn } from '../services/statistics/statistics.ts'
import { Databases, positionsKey, spaceRecordKeyOf, systemSpace } from '../store/databases.ts'
import { databaseIndexes, systemDatabase } from '../store/store.ts'
import { BurstChunk, JobChunk, runChunks } from './chunks.ts'
import { LeasedInput } from './leased-input.ts'
import { ReadTally } from './read-reports.ts'
import { type Reading, settingsOf, states } from './shared.ts'
import { threadCallerOf, threadViewOf } from './thread-view.ts'

export interface ThreadProfile {
  readonly epoch: number
  readonly caller: Caller
}

const positionsBytes = Buffer.from(positionsKey)
const spaceRecordKeys = databaseIndexes.map((position) => Buffer.from(spaceRecordKeyOf(position)))
const versions = [2, 3] as const

export class ThreadReads implements Reader<ThreadProfile> {
  readonly #database: Database<Buffer, Buffer>
  readonly #databases: Databases
  readonly #state: Int32Array
  readonly #view: ServerView
  readonly #input: LeasedInput
  readonly #tally: ReadTally
  readonly #profiles = new Map<string, ThreadProfile>()
  #profilesEpoch = 0
  #swapSequence: number | undefined

  private constructor(database: Database<Buffer, Buffer>, state: Int32Array) {
    this.#database = database
    this.#state = state
    this.#databases = new Databases(database, () => false)
    this.#view = threadViewOf(database, this.#databases)
    this.#input = new LeasedInput(this.#view.commands)
    this.#tally = new ReadTally(this.#view.commands.size)
  }

  static async attach({ path, encryptionKey, state }: Reading): Promise<ThreadReads> {
    const options = { attach: true, keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
    return new ThreadReads(await open(path, { ...options, ...(encryptionKey && { encryptionKey }) }), state)
  }

  close(): Promise<void> {
    return this.#database.close()
  }

  /** Connections with the same profile share a caller, and so an attempt. */
  profileOf(number: number, bytes: Buffer): ThreadProfile {
    const { epoch, database, version } = settingsOf(number)
    if (epoch !== this.#profilesEpoch) this.#profiles.clear()
    this.#profilesEpoch = epoch
    return this.#profiles.getOrInsertComputed(`${number} ${bytes.toString('latin1')}`, () => ({
      epoch,
      caller: threadCallerOf(this.#view, deserialize(Buffer.from(bytes)), database, version)
    }))
  }

  answer(inputs: readonly Input<ThreadProfile>[], mayRead: boolean, report: Report): (Answer | undefined)[] {
    const epoch = Atomics.load(this.#state, states.epoch)
    const slowMicros = Atomics.load(this.#state, states.slowMicros)
    const beganMs = performance.now()
    const answers = new Array<Answer | undefined>(inputs.length)
    const bursts: BurstChunk[] = []
    const others: JobChunk[] = []
    for (let position = 0; position < inputs.length; position++) {
      const { kept, profile } = inputs[position] as Input<ThreadProfile>
      if (kept === undefined || profile?.epoch !== epoch) continue
      const decoded = this.#input.decode(kept)
      const command = this.#input.singleWriteIn(decoded)
      if (command !== undefined) answers[position] = { reply: undefined, command }
      const reads = command === undefined && mayRead ? this.#input.readsIn(decoded, profile.caller) : undefined
      if (Array.isArray(reads)) others.push(new JobChunk(position, reads, profile.caller))
      else if (reads !== undefined) bursts.push(new BurstChunk(position, reads, profile.caller, slowMicros))
    }
    if (bursts.length + others.length === 0 || !this.#read(bursts, others, slowMicros)) return answers
    // A user that has lost a right meanwhile must not get what was written after that.
    if (Atomics.load(this.#state, states.epoch) !== epoch) return answers
    const micros = 1_000 * (performance.now() - beganMs)
    for (const chunk of [...bursts, ...others]) {
      const { position, reply } = chunk
      if (reply === undefined) continue
      const command = chunk instanceof JobChunk ? this.#countJob(chunk, report) : this.#countBurst(chunk, report)
      this.#tally.addChunk(inputs[position]?.kept?.length as number, reply.length)
      answers[position] = { reply, command }
    }
    const { hits, misses } = this.#view.statistics.counts
    this.#tally.addLookups(hits, misses)
    this.#tally.send(micros, report)
    return answers
  }

  /** Gives the chunks their replies. Returns false if none of them may be used. */
  #read(bursts: readonly BurstChunk[], others: readonly JobChunk[], slowMicros: number): boolean {
    const { reads, statistics, store } = this.#view
    statistics.counts.hits = statistics.counts.misses = 0
    try {
      const swapSequence = this.#lastSwap()
      if (swapSequence !== this.#swapSequence) this.#databases.invalidate()
      this.#swapSequence = swapSequence
      this.#touchSpaceRecords(bursts, others)
      for (const version of versions) {
        const alike = bursts.filter(({ caller }) => caller.version === version)
        if (alike.length > 0) answerTogether(alike, reads, version)
      }
      // The main thread writes meanwhile, so commands that read several entries need a snapshot.
      const snapshot = others.length > 0 ? this.#databases.source(true, 'short') : undefined
      try {
        if (snapshot !== undefined) runChunks(others, snapshot, slowMicros)
      } finally {
        snapshot?.close()
      }
      // After the clock was set back, each thread would keep a time of its own.
      return this.#lastSwap() === swapSequence && store.expiryTime?.leadMs === 0
    } catch (error) {
      // The main thread meets any other error too, and answers with it.
      if (error instanceof CacheMiss) error.fetch().catch(noop)
      return false
    }
  }

  /** The main thread may swap two databases at any moment. */
  #lastSwap(): number | undefined {
    return this.#sequenceOfRecord(positionsBytes)
  }

  /** `Databases` reads the record of a space even from the disk, so this makes sure that it is in memory. */
  #touchSpaceRecords(bursts: readonly BurstChunk[], others: readonly JobChunk[]): void {
    const positions = new Set<number>()
    for (const { caller } of bursts) positions.add(this.#databases.positionOf(caller.database))
    for (const { job } of others) positions.add(this.#databases.positionOf(job.caller.database))
    for (const position of positions) if (position !== 0) this.#sequenceOfRecord(spaceRecordKeys[position] as Buffer)
  }

  /** Throws CacheMiss instead of waiting for the disk, because the main thread may be waiting for this thread. */
  #sequenceOfRecord(key: Buffer): number | undefined {
    return this.#database.source({ idOf: () => systemSpace }).get(systemDatabase, key, false)?.sequence
  }

  /** Returns the position of its command. */
  #countBurst({ burst, reply }: BurstChunk, report: Report): number {
    const tally = this.#tally
    const { source, spans, from, count } = burst
    const command = this.#input.positionOf(burst)
    const misses = missesIn(reply as Buffer)
    tally.addLookups(count - from - misses, misses)
    tally.addCalls(command, count - from)
    for (let at = 2 * from; at < 2 * count; at += 2)
      tally.addKey(source, spans[at] as number, (spans[at] as number) + (spans[at + 1] as number), report)
    return command
  }

  /** Returns the position of its last command. */
  #countJob({ job }: JobChunk, report: Report): number {
    let position = 0
    for (const { command, args } of job.requests) {
      position = this.#input.positionOf(command)
      this.#tally.addCalls(position, 1)
      for (const key of keysOf(command, args)) this.#tally.addKey(key, 0, key.length, report)
    }
    return position
  }
}
