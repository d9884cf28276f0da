// FollowingImport: `varve import <url>` with --follow, --finish or --detach. Read this file first.
//
//   master ─▶ Feed ─▶ Spool ─▶ Applier ─▶ Writer ─▶ a server, a cluster or a shard
//             source  stream   apply      target
//
// All state that has to survive is in the import record of each shard of the target, which has one of three phases:
//
//   copying     the snapshots are being written; the next attempt copies again
//   following   the record has the position in the stream of each master
//   ending      the expiry times are being released; the next attempt completes that, without the source
//
// guard.ts decides whether a copy may empty the target, and owner.ts which process writes to it. A process checks the
// source and begins its streams before it claims the target, so that a command that fails leaves a running import alone.

import type { Socket } from 'node:net'
import { endpointText } from '../../../../base/net/addresses.ts'
import { MemorySocket } from '../../../../base/net/memory-socket.ts'
import { refuseShard } from '../../../../cluster/shards/copies/directory.ts'
import type { ImportRecord } from '../../../../core/store/import-record.ts'
import { DatabaseStore } from '../../../../core/store/stand-alone.ts'
import { Server } from '../../../../start/server.ts'
import { type ClientFlags, targetOf } from '../../../../tooling/connection/address.ts'
import { type Target, Wire } from '../../../../tooling/connection/wire.ts'
import { withDirectory } from '../../../../tooling/local/directory.ts'
import { keyFor } from '../../../../tooling/local/storage-key.ts'
import { capital, exit, exitCodes, isExit } from '../../../../tooling/terminal/exit.ts'
import { plural } from '../../../../tooling/terminal/output.ts'
import { downloadDirectory } from '../download.ts'
import { type SourceFlags, sourceOf } from '../live/source.ts'
import { Applier, copy } from './apply.ts'
import { FollowAttempt, isTransient, Restart, reconnectMs, TakenOver } from './attempt.ts'
import { compare, type Extent, showComparison } from './compare.ts'
import { Display } from './display.ts'
import { checkSource, copyIsNeeded, obstacleToResuming, positionsIn, type Sides } from './guard.ts'
import { type Position, writeOffsetOf } from './history.ts'
import { borrowerStoppedMs, Owner, Pulse, progressOf, stoppedMs } from './owner.ts'
import { Feed, type Master, Masters, type SourceContext } from './source.ts'
import {
  connectionsAt,
  type Records,
  recordsOf,
  stateOf,
  type TargetConnection,
  type TargetContext,
  type Writers
} from './target.ts'

type Flags = FollowFlags & ClientFlags & SourceFlags & { readonly dir?: string }

/** Runs a following import. A directory is written through a server in this process. */
export async function follow(url: string, flags: Flags): Promise<void> {
  const source = await sourceOf(url, flags)
  if (source.database !== undefined)
    throw exit(exitCodes.usage, `--follow imports all databases: leave /${source.database} out of the URL.`)
  const run = async (server: Target, connect: (target: Target) => Promise<Wire>): Promise<void> => {
    const { path: directory, remove } = await downloadDirectory()
    const display = new Display(flags.json === true)
    // The temporary directory turns Ctrl-C and the other signals into an exit.
    process.once('exit', display.interrupted)
    try {
      await new FollowingImport(server, flags, { masters: new Masters(source), display, directory, connect }).run()
    } finally {
      process.off('exit', display.interrupted)
      display.endLine()
      remove()
    }
  }
  const { dir } = flags
  if (dir === undefined) return run(await targetOf(flags), Wire.connect)
  await withDirectory(dir, false, async (db) => {
    await refuseShard(db)
    if (db.stats().shared !== undefined)
      throw exit(exitCodes.failed, `--follow needs ${dir} for itself. End the processes that share it.`)
  })
  await using store = await DatabaseStore.open(dir, await keyFor(dir))
  const server = Server.withoutListener({ store })
  try {
    await run({ host: '', port: 0, socket: dir }, async () => {
      const pair = MemorySocket.pair()
      server.accept(pair.server, 'memory')
      return new Wire(pair.client as unknown as Socket)
    })
  } finally {
    await server.stop()
  }
}

export interface FollowFlags {
  readonly follow?: boolean
  readonly finish?: boolean
  readonly detach?: boolean
  readonly startOver?: boolean
  readonly compare?: Extent | 'none'
}

type Context = SourceContext & TargetContext

const failed = (message: string): Error => exit(exitCodes.failed, message)
const notEmpty = 'The target has keys or functions, and --follow would replace them all. Name an empty target.'
const changed = (): Error => new Restart('another import has written to the target', { needsCopy: false })
const areEmpty = async (connections: readonly TargetConnection[]): Promise<boolean> =>
  (await Promise.all(connections.map((connection) => connection.isEmpty()))).every(Boolean)
const hasPhase = (records: Records, phase: string): boolean => records.some((one) => stateOf(one)?.phase === phase)

/** The error that ends this process when another one has its import for good. */
class Replaced extends Error {}

/** How long a process that has failed tries to give the import back. */
const giveBackMs = 5_000

class FollowingImport {
  readonly #flags: Flags
  readonly #shared: Omit<Context, 'attempt'>
  readonly #owner: Owner
  /** The server of the flags, and the members of the target that the last attempt has found. */
  #servers: readonly Target[]
  /** Why the next attempt has to copy the source again, if the import records do not show that. */
  #copyReason: string | undefined
  /** Whether --start-over has yet to make its copy. It does not apply to later ones. */
  #startsOver: boolean
  #isEnding: boolean

  constructor(server: Target, flags: Flags, shared: Omit<Context, 'attempt'>) {
    this.#servers = [server]
    this.#flags = flags
    this.#shared = shared
    this.#owner = new Owner({ isBorrower: this.#endsImport })
    this.#startsOver = flags.startOver === true
    this.#isEnding = flags.detach === true
  }

  get #endsImport(): boolean {
    return this.#flags.finish === true || this.#flags.detach === true
  }

  async run(): Promise<void> {
    try {
      await this.#repeatAttempts()
    } catch (error) {
      if (!(error instanceof Replaced)) {
        if (this.#owner.hasBorrowed) await this.#giveBack()
        throw error
      }
      const message = 'Another process has taken this import over.'
      if (this.#endsImport) throw failed(message)
      this.#shared.display.notice('replaced', message)
    }
  }

  async #repeatAttempts(): Promise<void> {
    for (let pauseMs = 0; ;) {
      const attempt = new FollowAttempt()
      try {
        await attempt.sleep(pauseMs)
        pauseMs = 0
        const isEnding = this.#isEnding
        await attempt.run(() => this.#attempt({ ...this.#shared, attempt }))
        if (isEnding) return
      } catch (error) {
        if (error instanceof TakenOver) continue
        // Before the first claim, a silent server more likely means a wrong address, so the import does not wait for it.
        if (!(error instanceof Restart || (this.#owner.hasClaimed && isTransient(error)))) throw error
        if (error instanceof Restart && error.needsCopy) this.#copyReason = error.message
        this.#shared.display.notice('waiting', `${capital(error.message).replace(/\.?$/, '.')} Trying again.`)
        pauseMs = reconnectMs
      }
    }
  }

  /** If this fails too, the former owner goes on after `borrowerStoppedMs`. */
  async #giveBack(): Promise<void> {
    const attempt = new FollowAttempt()
    attempt.spawn(() => attempt.sleep(giveBackMs).then(() => Promise.reject(new Error('The target does not answer.'))))
    const giveBack = async () => this.#owner.giveBack(await connectionsAt(this.#servers, { ...this.#shared, attempt }))
    await attempt.run(giveBack).catch(() => undefined)
  }

  /** Runs one attempt. The import ends in an attempt of its own, so that no event at the source can disturb its end. */
  async #attempt(context: Context): Promise<void> {
    const connections = await connectionsAt(this.#servers, context)
    this.#servers = [this.#servers[0] as Target, ...connections.flatMap(({ members }) => members)]
    // Each round but the last has to wait for another process.
    for (const pulse = new Pulse(); ; await context.attempt.sleep(reconnectMs)) {
      const records = await recordsOf(connections)
      pulse.note(records)
      await this.#checkTarget(connections, records)
      if (this.#mustWait(records, pulse)) continue
      if (this.#isEnding) return this.#end(await this.#owner.claim(connections, records, context.attempt), context)
      if (hasPhase(records, 'ending')) break
      const watch = await this.#follow(connections, records, pulse, context)
      if (watch === undefined) continue
      const { finish, compare = 'sample' } = this.#flags
      await (finish ? watch.untilEqual(compare) : watch.forever(compare))
      break
    }
    this.#isEnding = true
  }

  async #checkTarget(connections: readonly TargetConnection[], records: Records): Promise<void> {
    const holder = this.#owner.holderOf(records)
    const mayReturn = holder === 'borrower' && !this.#endsImport && !hasPhase(records, 'ending')
    if (this.#owner.hasClaimed && holder !== 'self' && !mayReturn) throw new Replaced()
    if (this.#startsOver && hasPhase(records, 'ending'))
      throw failed('The import has begun to end, so the target may have writes of clients. --finish completes the end.')
    if (records.some((record) => record !== undefined)) return
    this.#startsOver = false
    if (!this.#flags.follow) throw failed('The target has no import to end. --follow begins one.')
    if (!(await areEmpty(connections))) throw failed(notEmpty)
  }

  /** Throws if a client or the former owner has written between the checks of a copy, which saw `checked`, and its claim. */
  async #checkClaim(
    connections: readonly TargetConnection[],
    checked: Records,
    claimed: readonly ImportRecord[]
  ): Promise<void> {
    const hasChanged = claimed.some(({ state }, at) => state !== (checked[at]?.state ?? ''))
    if (this.#startsOver ? hasPhase(claimed, 'ending') : hasChanged) throw changed()
    // No import has written before the first state, so any key is that of a client.
    if (claimed.some(({ state }) => state !== '') || (await areEmpty(connections))) return
    for (const [at, { owner }] of claimed.entries()) await connections[at]?.call('VARVE.IMPORT', 'END', owner)
    throw failed(notEmpty)
  }

  #mustWait(records: Records, pulse: Pulse): boolean {
    if (!this.#owner.hasClaimed) {
      const cause = 'Waiting for the running import to complete its copy. Stop it to end the import without that.'
      return this.#isEnding && hasPhase(records, 'copying') && this.#awaitsOwner(pulse, cause)
    }
    if (this.#owner.holderOf(records) === 'self' || pulse.silentMs > borrowerStoppedMs) return false
    this.#shared.display.notice('waiting', 'Another process is ending this import. This one goes on if that fails.')
    return true
  }

  /** Whether another process may be running the import. Prints the message once that is certain. */
  #awaitsOwner(pulse: Pulse, message: string): boolean {
    // A directory is locked.
    if (this.#owner.hasClaimed || this.#flags.dir !== undefined || pulse.silentMs > stoppedMs) return false
    if (pulse.hasBeaten) this.#shared.display.notice('waiting', message)
    return true
  }

  /** Resumes the streams, or copies the source. Returns undefined if it has to wait for a running import. */
  async #follow(
    connections: readonly TargetConnection[],
    found: Records,
    pulse: Pulse,
    context: Context
  ): Promise<Watch | undefined> {
    // A copy would abort the move under way, and the next move would undo the copy.
    if (await connections[0]?.isMovingSlots()) throw new Restart('slots of the target are moving', { needsCopy: false })
    // The owner claims at once, so that its heartbeats go on during a download.
    const claimed = this.#owner.hasClaimed ? await this.#owner.claim(connections, found, context.attempt) : undefined
    const records = claimed?.all.map(({ record }) => record) ?? found
    const sides = { connections, records, masters: await this.#findMasters(records) }
    if (this.#startsOver || records.every((record) => record === undefined))
      return this.#copy('Copying the source.', sides, claimed, context)
    await checkSource(sides)
    const reason = this.#copyReason ?? obstacleToResuming(sides)
    if (reason === undefined) return this.#resume(sides, claimed, context)
    // A running import has a snapshot or a spool, with writes that the backlog of the source lacks.
    if (this.#awaitsOwner(pulse, 'Waiting for the running import to catch up.')) {
      if (!pulse.hasBeaten || this.#copyReason === undefined) return undefined
      throw failed(`This command cannot take over, because ${reason}. The running import goes on.`)
    }
    if (!this.#flags.follow) throw await copyIsNeeded(reason, sides)
    return this.#copy(`Copying the source again, because ${reason}.`, sides, claimed, context)
  }

  async #findMasters(records: Records): Promise<readonly Master[]> {
    const positions = this.#startsOver ? [] : positionsIn(records)
    try {
      return await this.#shared.masters.find(positions)
    } catch (error) {
      if (!isExit(error) || this.#owner.hasClaimed || positions.length === 0) throw error
      const origins = new Set(positions.flatMap(({ origin }) => (origin === undefined ? [] : endpointText(origin))))
      const followed = origins.size === 0 ? '' : ` It has last followed ${[...origins].join(', ')}.`
      const advice = 'After a failover, run the command with the URL of the new master.'
      throw exit(error.exitCode, `${error.message} The import is unchanged.${followed} ${advice}`)
    }
  }

  async #resume(sides: Sides, claimed: Writers | undefined, context: Context): Promise<Watch> {
    const { connections, records, masters } = sides
    const streams: { feed: Feed; start: Position }[] = []
    for (const master of masters) {
      const feed = new Feed(master, context)
      const start = await feed.beginAt(records.map((record) => stateOf(record)?.positions[master.name] as Position))
      streams.push({ feed, start })
    }
    const writers = claimed ?? (await this.#owner.claim(connections, records, context.attempt))
    const isCurrent = writers.all.every(
      ({ stored, record }) => stored.phase === 'following' && stored.stamp === record.stamp
    )
    const fits = ({ feed, start }: (typeof streams)[number]): boolean => {
      const positions = writers.all.flatMap(({ stored }) => stored.positions[feed.master.name] ?? [])
      return (
        positions.filter(({ offset }) => offset >= start.offset).length === records.length && feed.expect(positions)
      )
    }
    if (!isCurrent || !streams.every(fits)) throw new Restart('the target has changed', { needsCopy: false })
    const appliers = streams.map(({ feed, start }) => new Applier(feed, start, writers, context))
    return new Watch(appliers, writers, context)
  }

  async #copy(message: string, sides: Sides, claimed: Writers | undefined, context: Context): Promise<Watch> {
    const { connections, records, masters } = sides
    const applied = this.#startsOver ? [] : positionsIn(records)
    const feeds = masters.map((master) => new Feed(master, context))
    // Both sides are checked again, because either may have changed during the download.
    const claim = async (snapshots: readonly Position[]): Promise<Writers> => {
      const current = await recordsOf(connections)
      await this.#checkTarget(connections, current)
      if (!this.#startsOver) {
        if (claimed === undefined && progressOf(current) !== progressOf(records)) throw changed()
        await checkSource({ ...sides, masters: feeds.map(({ master }) => master) })
      }
      // Redis shares a snapshot that it has begun for another replica.
      if (snapshots.some(({ id, offset }) => applied.some((one) => one.id === id && writeOffsetOf(one) > offset)))
        throw new Restart('the snapshot of the source is older than the target', { needsCopy: false })
      const check = (taken: readonly ImportRecord[]) => this.#checkClaim(connections, current, taken)
      return claimed ?? this.#owner.claim(connections, current, context.attempt, check)
    }
    context.display.notice('copying', message)
    const writers = await copy(feeds, { claim, isFirst: applied.length === 0 }, context)
    this.#copyReason = undefined
    this.#startsOver = false
    const startOf = ({ master }: Feed) => writers.all[0]?.stored.positions[master.name] as Position
    const appliers = feeds.map((feed) => new Applier(feed, startOf(feed), writers, context))
    return new Watch(appliers, writers, context)
  }

  async #end(writers: Writers, { display }: Context): Promise<void> {
    if (writers.all.some(({ record }) => stateOf(record)?.phase === 'copying'))
      display.notice('warning', 'The copy was not complete, so keys are missing in the target.')
    await writers.enter('ending')
    display.notice('releasing', 'The target has stopped following. Setting its expiry times.')
    await Promise.all(writers.all.map((writer) => writer.release()))
    for (const { connection, record } of writers.all) await connection.call('VARVE.IMPORT', 'END', record.owner)
    display.notice('finished', 'The import has ended. Clients can use the target.')
  }
}

const statusMs = 1_000
const readyLagMsMax = 1_000
const compareMs = 60_000
const retryMs = 5_000

/** Shows the lag of the appliers, compares both sides, and decides when the import may end. */
class Watch {
  readonly #appliers: readonly Applier[]
  readonly #writers: Writers
  readonly #context: SourceContext
  /** Whether the last comparison has found no difference. */
  #isEqual = false
  #isOver = false

  constructor(appliers: readonly Applier[], writers: Writers, context: SourceContext) {
    this.#appliers = appliers
    this.#writers = writers
    this.#context = context
    context.attempt.spawn(() => this.#showStatus())
  }

  /** Compares both sides at intervals. It takes a sample after a comparison without differences, and else all keys. */
  async forever(first: Extent | 'none'): Promise<never> {
    const { attempt, display } = this.#context
    for (let extent = first; ;) {
      do await this.#catchUp()
      while (this.#lagMs > readyLagMsMax)
      try {
        const wasEqual = this.#isEqual
        this.#isEqual = await this.#compare(extent)
        // The next sample would probably miss the keys that differ.
        if (extent !== 'none') extent = this.#isEqual ? 'sample' : 'full'
        if (this.#isEqual && !wasEqual)
          display.notice(
            'ready',
            'Ready to switch: stop the writers of the source, then run this import with --finish.'
          )
        await attempt.sleep(compareMs)
      } catch (error) {
        attempt.check()
        if (!isExit(error)) throw error
        display.notice('warning', `The sides were not compared. ${error.message}`)
        await attempt.sleep(isTransient(error) ? retryMs : compareMs)
      }
    }
  }

  /** Waits until the target has caught up, and then stops the appliers. Throws if the sides differ. */
  async untilEqual(extent: Extent | 'none'): Promise<void> {
    await this.#catchUp()
    const before = this.#sum(({ clientWrites }) => clientWrites)
    if (!(await this.#compare(extent)))
      throw exit(
        exitCodes.failed,
        'The sides differ, so the import has not ended. A running --follow goes on, and --finish --compare none ends it all the same.'
      )
    await this.#catchUp()
    for (const applier of this.#appliers) applier.offsetMax = 0
    this.#isOver = true
    const writes = this.#sum(({ clientWrites }) => clientWrites) - before
    const message = `The source has had ${plural(writes, 'write')} during --finish. Its later writes are not imported.`
    if (writes > 0) this.#context.display.notice('warning', message, { writes })
  }

  get #lagMs(): number {
    return Math.max(...this.#appliers.map(({ lag }) => lag.ms))
  }

  #sum(count: (applier: Applier) => number): number {
    return this.#appliers.reduce((sum, applier) => sum + count(applier), 0)
  }

  #catchUp(): Promise<unknown> {
    return Promise.all(this.#appliers.map(({ lag }) => lag.catchUp()))
  }

  async #compare(extent: Extent | 'none'): Promise<boolean> {
    if (extent === 'none') return true
    const comparison = await compare(extent, this.#appliers, this.#writers, this.#context.attempt)
    showComparison(comparison, this.#context.display)
    return comparison.differences === 0
  }

  async #showStatus(): Promise<void> {
    for (const { attempt, display } = this.#context; ;) {
      const before = this.#sum(({ writes }) => writes)
      const startMs = performance.now()
      await attempt.sleep(statusMs)
      if (this.#isOver) return
      const count = this.#sum(({ writes }) => writes) - before
      const lagMs = this.#lagMs
      display.status({
        lagMs,
        lagBytes: this.#sum(({ lag }) => lag.bytes),
        writesPerSecond: Math.round((1000 * count) / (performance.now() - startMs)),
        ready: this.#isEqual && lagMs <= readyLagMsMax
      })
    }
  }
}
