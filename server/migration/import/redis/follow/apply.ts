// Applies the data of the source to the target: first the snapshot of each master, and then its replication stream.

import { randomUUID } from 'node:crypto'
import { rmSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { endpointText } from '../../../../base/net/addresses.ts'
import type { CommandRequest } from '../../../../base/protocol/description.ts'
import { exit, exitCodes, isExit } from '../../../../tooling/terminal/exit.ts'
import { plural } from '../../../../tooling/terminal/output.ts'
import { Progress } from '../../../../tooling/terminal/progress.ts'
import { isLastPart } from '../../entry.ts'
import type { Input } from '../../input.ts'
import { isEntry } from '../../read.ts'
import { Report } from '../../report.ts'
import { mayDiffer, rdbVersions, type SourceVersion, unsureCommands, versionOfRedis } from '../aof/source-version.ts'
import type { Info } from '../live/nodes.ts'
import { OpenFile } from '../open-file.ts'
import { RdbWalk } from '../rdb-check.ts'
import { openRdb, type RdbOptions } from '../rdb-file.ts'
import { isIndexCommand, searchIndexesNote } from '../search-indexes.ts'
import { type ScratchPlace, scratchPlace } from '../temporary-file.ts'
import { type FollowAttempt, Restart } from './attempt.ts'
import type { Display } from './display.ts'
import { beforeAnyHistory, type Origin, type Position, writeOffsetOf } from './history.ts'
import { requestsOfCommand, requestsOfEntry } from './requests.ts'
import { type Feed, Lag, type SourceContext, slotsMoved } from './source.ts'
import { type Transaction, TransactionReader } from './stream.ts'
import { forAllKeys, type Routed, type Writers } from './target.ts'

/**
 * Replaces all data of the target by snapshots of the masters. It calls `claim` only after all snapshots have been
 * checked. The returned writers have the positions of the snapshots.
 */
export async function copy(
  feeds: readonly Feed[],
  { claim, isFirst }: { claim: (snapshots: readonly Position[]) => Promise<Writers>; isFirst: boolean },
  context: SourceContext
): Promise<Writers> {
  // Keys that have expired are copied too, because the clock of the source decides.
  const options = { report: new Report(), nowMs: Number.NEGATIVE_INFINITY, isOfServer: true }
  const snapshots = feeds.map((feed) => ({ feed, place: scratchPlace(context.directory, `${randomUUID()}.rdb`) }))
  const positions: Record<string, Position> = {}
  const inputs: Input[] = []
  try {
    for (const { feed, place } of snapshots) {
      const offset = await feed.beginWithSnapshot(place)
      const { id, origin } = feed
      const name = `The data of ${endpointText(feed.master.source)}`
      inputs.push(await openRdb(place, { ...options, name }).catch(withAdvice))
      positions[feed.master.name] = { id, offset, database: streamDatabaseIn(place, options), origin }
    }
    const writers = await claim(Object.values(positions))
    for (const writer of writers.all) writer.add(0, { name: 'FLUSHALL', args: [] })
    await writers.enter('copying', isFirst ? beforeAnyHistory : positions)
    await writers.changeFunctions({ name: 'FUNCTION', args: [Buffer.from('FLUSH')] })
    const keys = await load(inputs, writers, context)
    await writers.enter('following', positions)
    context.display.notice('copied', [`Copied ${plural(keys, 'key')}.`, ...options.report.sentences].join(' '), {
      keys
    })
    return writers
  } finally {
    await Promise.all(inputs.map((input) => input.close()))
    for (const { place } of snapshots) rmSync(place.path, { force: true })
  }
}

function withAdvice(error: unknown): never {
  if (!isExit(error) || !error.message.includes('--skip-unsupported')) throw error
  throw exit(exitCodes.failed, `${error.message} --follow cannot leave anything out, so remove it at the source.`)
}

/**
 * The database that the stream has selected at the snapshot. A replica relays the stream of its master, so no SELECT
 * follows its snapshot.
 */
function streamDatabaseIn(place: ScratchPlace, options: RdbOptions): number {
  const file = new OpenFile(place, place.path)
  try {
    const walk = new RdbWalk(file, place.path, options)
    for (let record = walk.next(); record?.kind === 'field'; record = walk.next())
      if (record.name === 'repl-stream-db') return Math.max(0, Number(String(record.value)))
    return 0
  } finally {
    file.close()
  }
}

/** Returns the number of keys. */
async function load(inputs: readonly Input[], writers: Writers, { attempt }: SourceContext): Promise<number> {
  const progress = new Progress('import')
  const total = inputs.reduce((sum, input) => sum + (input.total ?? 0), 0)
  let count = 0
  try {
    for (const input of inputs) {
      for await (const items of input.items()) {
        for (const item of items) {
          if ('code' in item)
            await writers.changeFunctions({ name: 'FUNCTION', args: [Buffer.from('LOAD'), item.code] })
          if (!isEntry(item)) continue
          const writer = writers.ownerOf(item.key as Buffer)
          if (!writer.hasRoom) await attempt.until(() => writer.hasRoom)
          for (const request of requestsOfEntry(item)) {
            writer.add(item.db ?? 0, request)
            writer.commit()
          }
          if (isLastPart(item)) count++
        }
        progress.update({ done: inputs.reduce((sum, one) => sum + one.done(), 0), total, count })
        await setImmediate()
      }
    }
    progress.update({ done: total, total, count })
    return count
  } finally {
    progress.end()
  }
}

/** The pause of an applier that has to wait. The writes that arrive meanwhile share their batches. */
const pauseMs = 5
const transactionsPerTurn = 500

/**
 * The commands that show a move of slots at the source. They need a new copy: the streams of two masters have no common
 * order, so the deletion of a moved key could be applied after its arrival.
 */
const ofMoves: ReadonlySet<string> = new Set(['RESTORE-ASKING', 'CLUSTER', 'TRIMSLOTS', 'SFLUSH'])
/** The commands that Redis sends for expired keys and fields, also while no client writes. */
const ofExpiry: ReadonlySet<string> = new Set(['DEL', 'UNLINK', 'HDEL'])

export function versionOf(info: Info): SourceVersion {
  const server = info.has('valkey_version')
    ? { rdb: rdbVersions.valkey }
    : versionOfRedis(info.get('redis_version') ?? '')
  const json = /\bver=(\d+)/.exec(info.get('module ReJSON') ?? '')?.[1]
  return json === undefined ? server : { ...server, json: Number(json) }
}

/**
 * Passes the transactions of one master from its spool to the writers. Each shard of the target stores its own
 * position. So after a restart the stream begins at the earliest position, and each shard skips the transactions that
 * it has.
 */
export class Applier {
  readonly feed: Feed
  readonly lag: Lag
  writes = 0
  /** The number of writes that cannot be the result of an expiry. */
  clientWrites = 0
  /** The offset at which the applier pauses. It applies no transaction that ends later. */
  offsetMax = Number.POSITIVE_INFINITY
  readonly #writers: Writers
  readonly #attempt: FollowAttempt
  readonly #display: Display
  readonly #version: SourceVersion
  #hasWarnedOfJson = false
  #database: number
  /** The origin that the positions of the writers have. */
  #origin: Origin | undefined
  /** The end of the last transaction. */
  #appliedOffset: number
  /** The offset of the feed when the spool last had no whole transaction. */
  #exhaustedOffset = -1

  /** `start` is the position after which the spool begins. */
  constructor(feed: Feed, start: Position, writers: Writers, context: SourceContext) {
    const { name, info } = feed.master
    feed.storedOffset = () => Math.min(...writers.all.map(({ stored }) => stored.positions[name]?.offset ?? 0))
    feed.isDrained = () => this.#exhaustedOffset === feed.offset && feed.storedOffset() >= this.#appliedOffset
    this.feed = feed
    this.lag = new Lag(feed, context)
    this.#writers = writers
    this.#attempt = context.attempt
    this.#display = context.display
    this.#version = versionOf(info)
    this.#database = start.database
    this.#appliedOffset = start.offset
    context.attempt.spawn(() => this.#run(new TransactionReader(feed.spool, start.offset)))
  }

  async #run(reader: TransactionReader): Promise<never> {
    for (let count = 1; ; count++) {
      if (this.#origin !== this.feed.origin) this.#noteOrigin()
      const transaction = reader.next()
      if (transaction === undefined) {
        this.#exhaustedOffset = this.feed.offset
        await this.#attempt.sleep(pauseMs)
        continue
      }
      for (const command of transaction.commands)
        if (command.name === 'FUNCTION' && transaction.offset > this.feed.storedOffset())
          await this.#writers.changeFunctions(command)
      while (transaction.offset > this.offsetMax || !this.#writers.hasRoom) await this.#attempt.sleep(pauseMs)
      this.#apply(transaction)
      if (count % transactionsPerTurn === 0) await setImmediate()
    }
  }

  /** Stores the node and its replication id at once, because an idle source sends no transaction for seconds. */
  #noteOrigin(): void {
    const { id, master, origin } = this.feed
    this.#origin = origin
    for (const writer of this.#writers.all) {
      const { positions } = writer.state
      positions[master.name] = { ...(positions[master.name] as Position), id, origin }
      writer.commit()
    }
  }

  #apply({ commands, offset }: Transaction): void {
    // All commands are routed first, so that a refused one leaves no part of its transaction in a writer.
    const routed = commands.flatMap((command) => this.#routed(command))
    const isWrite = routed.length > 0 || commands.some(({ name }) => name === 'FUNCTION')
    const { id, master, origin } = this.feed
    this.#appliedOffset = offset
    for (const writer of this.#writers.all) {
      const { positions } = writer.state
      const before = positions[master.name] as Position
      if (before.offset >= offset) continue
      for (const one of routed) if (one.writer === writer) writer.add(one.database, one.request)
      const writeOffset = isWrite ? offset : writeOffsetOf(before)
      positions[master.name] = { id, offset, database: this.#database, writeOffset, origin }
      writer.commit()
    }
  }

  #routed(command: CommandRequest): Routed[] {
    const { name, args } = command
    if (name === 'SELECT') this.#database = Number(String(args[0]))
    if (name === 'SELECT' || name === 'FUNCTION') return []
    if (this.feed.master.isInCluster && (ofMoves.has(name) || forAllKeys.has(name)))
      throw new Restart(ofMoves.has(name) ? slotsMoved : 'a master of the source was flushed', { needsCopy: true })
    const requests = requestsOfCommand(name === 'RESTORE-ASKING' ? { name: 'RESTORE', args } : command, this.#version)
    if (requests.length === 0) {
      if (isIndexCommand(name)) this.#display.notice('warning', searchIndexesNote)
      return []
    }
    if (!this.#hasWarnedOfJson && mayDiffer(command, this.#version)) {
      this.#hasWarnedOfJson = true
      this.#display.notice('warning', `The source sends ${unsureCommands}. --compare full checks all documents.`)
    }
    this.writes++
    if (!ofExpiry.has(name)) this.clientWrites++
    const database = name === 'FLUSHALL' ? 0 : this.#database
    return requests.flatMap((request) => this.#writers.route(database, request))
  }
}
