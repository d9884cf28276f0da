// Trace: records when a server runs its commands, in *ticks* of one counter. It uses only what a command can see, and
// the write observers of the store. order.ts derives the order of the requests from it.
//
// Each call of a command's `run` is an *attempt*. It is *final* if its workspace calls what it has passed to
// `afterWrite`, which a rollback drops. Its *place* is the tick at which it takes effect:
//
//   on the latest state or a batch      its own tick. A batch is visible before anything else runs.
//   on a snapshot, without a write      the tick of the snapshot
//   on a snapshot, with writes          the next tick at which the store reports writes. The write lock keeps others out.
//   not final                           behind as many final attempts of its workspace as it has seen. These may have
//                                       been rolled back with it, and repeated later.
//
// A server may run the requests of similar clients in the name of one of them. So the *owner* of an attempt is the
// connection whose rights the server had just read when it checked the arguments.
import { textOf } from '../../../../../lib/base/key-text.ts'
import type { Workspace, Write } from '../../../../../lib/internal/workspace.ts'
import type { Arguments } from '../../../../../server/base/protocol/description.ts'
import type { Command } from '../../../../../server/core/commands/base/command.ts'
import { writesAt } from '../../../../../server/core/store/databases.ts'
import { systemDatabase } from '../../../../../server/core/store/store.ts'
import type { Words } from './client.ts'
import type { Host } from './host.ts'

interface Batch {
  /** Undefined unless the workspace lies on a snapshot. */
  readonly snapshotTick: number | undefined
  /** The attempts that are not rolled back. */
  readonly live: Attempt[]
}

export interface Attempt {
  /** The id of the connection, or the name of a write of the server itself. */
  readonly owner: number | string
  /** The words of the request, with a space between them. */
  readonly text: string
  readonly tick: number
  /** The key for which a waiter was woken. */
  readonly readyKey: string | undefined
  readonly batch: Batch
  /** The number of attempts on its workspace whose effects it has seen. */
  readonly seen: number
  isFinal: boolean
  /** It has run on a snapshot, and its writes were stored. */
  hasCommitted: boolean
}

/** The ticks at which the server has begun and ended to serve WATCH, or an EXEC with watched keys. */
export interface Span {
  readonly owner: number
  readonly name: string
  readonly first: number
  last: number
}

/** A snapshot has its tick as the sequence of this key, whatever layers lie between it and a command. */
const probe = Buffer.from('\xff probe', 'latin1')

export class Trace {
  attempts: Attempt[] = []
  spans: Span[] = []
  /** From this tick on, a waiter that has needed the disk may be served late. */
  lateTick = Number.POSITIVE_INFINITY
  misses = 0
  #tick = 0
  #reportTicks: number[] = []
  /** The tick of the first put of each key and value. */
  readonly #putTicks = new Map<string, number>()
  readonly #batches = new WeakMap<Workspace, Batch>()
  readonly #senders = new WeakMap<Arguments, number | undefined>()
  #host: Host | undefined

  tick(): number {
    return ++this.#tick
  }

  beginRound(): void {
    this.attempts = []
    this.spans = []
    this.#reportTicks = []
    this.#putTicks.clear()
    this.lateTick = Number.POSITIVE_INFINITY
  }

  traced(commands: ReadonlyMap<string, Command>): ReadonlyMap<string, Command> {
    return new Map([...commands].map(([name, command]) => [name, this.#traced(command)]))
  }

  /** REQUIRES: the host has the commands of `traced`. */
  observe(host: Host): void {
    const { databases, writeObservers } = host.store
    this.#host = host
    host.cold.onMiss = () => this.#missed()
    const sourceOf = databases.source.bind(databases)
    databases.source = (isSnapshot, ...rest) => {
      const source = sourceOf(isSnapshot, ...rest)
      const entry = isSnapshot ? { value: probe, sequence: this.tick(), expiresAt: undefined } : undefined
      const get = source.get.bind(source)
      source.get = (space, key, ...others) => (key === probe ? entry : get(space, key, ...others))
      return source
    }
    writeObservers.add({
      written: (writes) => this.#reported('spans' in writes ? writesAt(writes) : writes),
      reordered: () => this.#reported([])
    })
  }

  attempt(workspace: Workspace, owner: number | string, text: string, readyKey?: string): void {
    const batch = this.#batchOf(workspace)
    const seen = batch.live.length
    const attempt = { owner, text, tick: this.tick(), readyKey, batch, seen, isFinal: false, hasCommitted: false }
    this.attempts.push(attempt)
    batch.live.push(attempt)
    const written = (): void => {
      attempt.isFinal = true
      attempt.hasCommitted = batch.snapshotTick !== undefined && hasReportedWrites(workspace)
    }
    workspace.afterWrite(written, () => {
      batch.live.length = Math.min(batch.live.length, seen)
    })
  }

  placeOf({ tick, batch, seen, isFinal, hasCommitted }: Attempt): number {
    if (hasCommitted) return this.#reportTicks.find((reported) => reported > tick) ?? tick
    if (batch.snapshotTick !== undefined) return batch.snapshotTick
    return isFinal ? tick : Math.max(tick, (batch.live.slice(0, seen).at(-1)?.tick ?? 0) + 0.5)
  }

  /** The place of a plain SET that has taken the fast path, on which no command runs. */
  placeOfSet([, key, value]: Words): number | undefined {
    return this.#putTicks.get(`${key} ${value}`)
  }

  #missed(): void {
    this.misses++
    if (this.attempts.at(-1)?.readyKey !== undefined) this.lateTick = Math.min(this.lateTick, this.tick())
  }

  #batchOf(workspace: Workspace): Batch {
    const batch = this.#batches.get(workspace) ?? {
      snapshotTick: workspace.get(systemDatabase, probe, false)?.sequence,
      live: []
    }
    this.#batches.set(workspace, batch)
    return batch
  }

  #reported(writes: readonly Write[]): void {
    this.#reportTicks.push(this.tick())
    for (const write of writes) {
      if (write.type !== 'put' || write.value.length > 100) continue
      const name = `${textOf(write.key)} ${textOf(write.value)}`
      if (!this.#putTicks.has(name)) this.#putTicks.set(name, this.tick())
    }
  }

  #traced(command: Command): Command {
    const { name, run, serve, fault, subcommands } = command
    if (subcommands !== undefined) return { ...command, subcommands: this.traced(subcommands) }
    if (serve !== undefined && (name === 'WATCH' || name === 'EXEC'))
      return { ...command, serve: this.#timed(name, serve) }
    if (run === undefined || serve !== undefined) return command
    // The arguments of a subcommand begin with its word.
    const [word] = name.split(' ')
    return {
      ...command,
      fault: (args) => {
        this.#senders.set(args, this.#host?.lastChecked)
        return fault?.(args)
      },
      run: (db, args) => {
        if (!db.isInScript) {
          const { workspace, caller, readyKey } = db
          const text = [word, ...args.map(textOf)].join(' ')
          this.attempt(workspace, this.#senders.get(args) ?? caller.id, text, readyKey && textOf(readyKey))
        }
        return run(db, args)
      }
    }
  }

  #timed(name: string, serve: NonNullable<Command['serve']>): NonNullable<Command['serve']> {
    return async (caller, ...rest) => {
      const span = { owner: caller.id, name, first: this.tick(), last: 0 }
      if (name === 'WATCH' || caller.watched.size > 0) this.spans.push(span)
      try {
        return await serve(caller, ...rest)
      } finally {
        span.last = this.tick()
      }
    }
  }
}

const hasReportedWrites = ({ writes, order }: Workspace): boolean =>
  order !== undefined || writes.some(({ space }) => space < systemDatabase)
