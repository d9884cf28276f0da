// Applier: passes the units of one master from its spool to the writers. Each shard of the target stores its own
// position, so after a restart the stream begins at the earliest, and a shard skips the units that it has.
import { setImmediate } from 'node:timers/promises'
import type { CommandRequest } from '../../../../base/protocol/description.ts'
import type { RdbVersion } from '../aof/translate.ts'
import type { Info } from '../live/nodes.ts'
import { isIndexCommand, searchIndexesNote } from '../search-indexes.ts'
import { type Attempt, Restart } from './attempt.ts'
import type { Display } from './display.ts'
import { type Feed, type SourceContext, slotsMoved } from './feed.ts'
import { Lag } from './lag.ts'
import type { Position } from './masters.ts'
import { requestsOfCommand } from './requests.ts'
import { type Unit, UnitReader } from './units.ts'
import { forAllKeys, type Routed, type Writers } from './writers.ts'

/** The writes of this time share their batches. */
const pauseMs = 5
const unitsPerTurn = 500

/** The streams of two masters have no common order, so the deletion of a key that moves could follow its arrival. */
const ofMoves: ReadonlySet<string> = new Set(['RESTORE-ASKING', 'CLUSTER', 'TRIMSLOTS', 'SFLUSH'])
/** Redis sends these for what expires, also when no client writes. */
const ofExpiry: ReadonlySet<string> = new Set(['DEL', 'UNLINK', 'HDEL'])

/** The version of RDB by which `translate` knows the server. */
function versionOf(info: Info): RdbVersion {
  const release = Number.parseFloat(info.get('redis_version') ?? '')
  return info.has('valkey_version') ? 80 : release >= 8 ? 12 : release >= 7.2 ? 11 : 10
}

export class Applier {
  readonly feed: Feed
  readonly lag: Lag
  writes = 0
  /** The number of writes that cannot be the result of an expiry. */
  clientWrites = 0
  /** No unit after this offset is applied. */
  offsetMax = Number.POSITIVE_INFINITY
  readonly #writers: Writers
  readonly #attempt: Attempt
  readonly #display: Display
  readonly #version: RdbVersion
  #database: number

  /** `start` is where the spool begins. */
  constructor(feed: Feed, start: Position, writers: Writers, context: SourceContext) {
    const { name, info } = feed.master
    feed.storedOffset = () => Math.min(...writers.all.map(({ stored }) => stored.positions[name]?.offset ?? 0))
    this.feed = feed
    this.lag = new Lag(feed, context)
    this.#writers = writers
    this.#attempt = context.attempt
    this.#display = context.display
    this.#version = versionOf(info)
    this.#database = start.database
    context.attempt.spawn(() => this.#run(new UnitReader(feed.spool, start.offset)))
  }

  async #run(reader: UnitReader): Promise<never> {
    for (let count = 1; ; count++) {
      const unit = reader.next()
      if (unit === undefined) {
        await this.#attempt.sleep(pauseMs)
        continue
      }
      for (const command of unit.commands) if (command.name === 'FUNCTION') await this.#writers.changeFunctions(command)
      while (unit.offset > this.offsetMax || !this.#writers.hasRoom) await this.#attempt.sleep(pauseMs)
      this.#apply(unit)
      if (count % unitsPerTurn === 0) await setImmediate()
    }
  }

  #apply({ commands, offset }: Unit): void {
    // A command that is refused must leave nothing of its unit in a writer.
    const routed = commands.flatMap((command) => this.#routed(command))
    const { id, master } = this.feed
    for (const writer of this.#writers.all) {
      const { positions } = writer.state
      if ((positions[master.name] as Position).offset >= offset) continue
      for (const one of routed) if (one.writer === writer) writer.add(one.database, one.request)
      positions[master.name] = { id, offset, database: this.#database }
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
    this.writes++
    if (!ofExpiry.has(name)) this.clientWrites++
    const database = name === 'FLUSHALL' ? 0 : this.#database
    return requests.flatMap((request) => this.#writers.route(database, request))
  }
}
