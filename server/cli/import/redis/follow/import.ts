// FollowingImport: `varve import <url>` with --follow, --finish or --detach. Read this file first.
//
//   master ─▶ Feed ─▶ Spool ─▶ Applier ─▶ Writer ─▶ a server, a cluster or a shard
//             source  stream   apply      target
//
// All state that has to survive is in the import record of each shard of the target, which has one of three phases:
//
//   copying     the snapshots are being written; the next attempt begins anew
//   following   the record has the position in the stream of each master
//   ending      the expiry times are being released; the next attempt completes that, without the source
import { randomUUID } from 'node:crypto'
import type { Socket } from 'node:net'
import { endpointText } from '../../../../base/net/addresses.ts'
import { MemorySocket } from '../../../../base/net/memory-socket.ts'
import { refuseShard } from '../../../../cluster/shards/copies/directory.ts'
import type { ImportRecord } from '../../../../core/store/import-record.ts'
import { DatabaseStore } from '../../../../core/store/stand-alone.ts'
import { Server } from '../../../../start/server.ts'
import { type ClientFlags, targetOf } from '../../../connection/address.ts'
import { type Target, Wire } from '../../../connection/wire.ts'
import { withDirectory } from '../../../local/directory.ts'
import { capital, exit, exitCodes, isExit } from '../../../terminal/exit.ts'
import { plural } from '../../../terminal/output.ts'
import { downloadDirectory } from '../download.ts'
import { keyCountsOf } from '../live/keys.ts'
import { type Info, infoIn } from '../live/nodes.ts'
import { type SourceFlags, sourceOf } from '../live/source.ts'
import { Applier, copy } from './apply.ts'
import { Attempt, isPassing, Restart, reconnectMs, TakenOver } from './attempt.ts'
import { compare, type Extent, showComparison } from './compare.ts'
import { Display } from './display.ts'
import {
  backlogGone,
  canContinue,
  Feed,
  knowsStream,
  type Master,
  Masters,
  type Position,
  type SourceContext,
  slotsMoved
} from './source.ts'
import {
  connectionsAt,
  heartbeatMs,
  stateOf,
  type TargetConnection,
  type TargetContext,
  Writer,
  Writers
} from './target.ts'

type Flags = FollowFlags & ClientFlags & SourceFlags & { readonly dir?: string }

/** Runs a following import. A directory is written through a server in this process. */
export async function follow(url: string, flags: Flags): Promise<void> {
  const source = await sourceOf(url, flags)
  if (source.database !== undefined)
    throw exit(exitCodes.usage, `--follow imports all databases: leave /${source.database} out of the URL.`)
  const run = async (server: Target, connect: (target: Target) => Promise<Wire>): Promise<void> => {
    const [{ path: directory, remove }, display] = [downloadDirectory(), new Display(flags.json === true)]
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
  await using store = await DatabaseStore.open(dir)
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
  readonly compare?: Extent | 'none'
}

type Context = SourceContext & TargetContext
type Records = readonly (ImportRecord | undefined)[]

const failed = (message: string): Error => exit(exitCodes.failed, message)
const recordsOf = (connections: readonly TargetConnection[]): Promise<Records> =>
  Promise.all(connections.map((connection) => connection.record()))
const areEmpty = async (connections: readonly TargetConnection[]): Promise<boolean> =>
  (await Promise.all(connections.map((connection) => connection.isEmpty()))).every(Boolean)

class FollowingImport {
  readonly #flags: FollowFlags
  readonly #shared: Omit<Context, 'attempt'>
  /** A random name of this process. Each of its claims names an owner that begins with it. */
  readonly #name = randomUUID()
  #claims = 0
  #hasClaimed = false
  /** The server of the flags, and the members of the target that the last attempt has found. */
  #servers: readonly Target[]
  /** Why the next attempt has to copy the source again, if the import records do not show that. */
  #copyReason: string | undefined
  #isEnding: boolean

  constructor(server: Target, flags: FollowFlags, shared: Omit<Context, 'attempt'>) {
    this.#servers = [server]
    this.#flags = flags
    this.#shared = shared
    this.#isEnding = flags.detach === true
  }

  async run(): Promise<void> {
    const { display } = this.#shared
    for (let pauseMs = 0; ; ) {
      const attempt = new Attempt()
      try {
        await attempt.sleep(pauseMs)
        const isEnding = this.#isEnding
        await attempt.run(() => this.#attempt({ ...this.#shared, attempt }))
        if (isEnding) return
        pauseMs = 0
      } catch (error) {
        if (error instanceof TakenOver) {
          const message = 'Another process has taken this import over.'
          if (this.#flags.finish || this.#flags.detach) throw failed(message)
          return display.notice('replaced', message)
        }
        // Before the first claim, a silent server more likely means a wrong address, so the import does not wait for it.
        if (!(error instanceof Restart || (this.#hasClaimed && isPassing(error)))) throw error
        if (error instanceof Restart && error.needsCopy) this.#copyReason = error.message
        display.notice('waiting', `${capital(error.message).replace(/\.?$/, '.')} Trying again.`)
        pauseMs = reconnectMs
      }
    }
  }

  /** Runs one attempt. The import ends in an attempt of its own, so that no event at the source can disturb its end. */
  async #attempt(context: Context): Promise<void> {
    const connections = await connectionsAt(this.#servers, context)
    this.#servers = [this.#servers[0] as Target, ...connections.flatMap(({ members }) => members)]
    const records = await recordsOf(connections)
    await this.#checkTarget(connections, records)
    if (this.#isEnding) return this.#end(await this.#claim(connections, records, context), context)
    if (!records.some((record) => stateOf(record)?.phase === 'ending')) {
      const watch = await this.#follow(connections, records, context)
      const { finish, compare = 'sample' } = this.#flags
      await (finish ? watch.untilEqual(compare) : watch.forever(compare))
    }
    this.#isEnding = true
  }

  async #checkTarget(connections: readonly TargetConnection[], records: Records): Promise<void> {
    const owners = records.flatMap((record) => record?.owner ?? [])
    if (this.#hasClaimed && (owners.length === 0 || owners.some((owner) => !owner.startsWith(this.#name))))
      throw new TakenOver()
    if (owners.length > 0) return
    if (!this.#flags.follow) throw failed('The target has no import to end. --follow begins one.')
    if (!(await areEmpty(connections)))
      throw failed('The target has keys or functions, and --follow would replace them all. Name an empty target.')
  }

  async #claim(connections: readonly TargetConnection[], records: Records, { attempt }: Context): Promise<Writers> {
    // The target is checked again, because the download of the snapshots may have taken long.
    await this.#checkTarget(connections, records)
    const writers: Writer[] = []
    for (const [at, connection] of connections.entries()) {
      const reply = await connection.call(
        'VARVE.IMPORT',
        'CLAIM',
        `${this.#name}/${this.#claims++}`,
        records[at]?.owner ?? ''
      )
      writers.push(new Writer(connection, JSON.parse(String(reply)) as ImportRecord, attempt))
    }
    this.#hasClaimed = true
    return new Writers(writers, attempt)
  }

  async #follow(connections: readonly TargetConnection[], records: Records, context: Context): Promise<Watch> {
    // A copy would abort the move under way, and the next move would undo the copy.
    if (await connections[0]?.isMovingSlots()) throw new Restart('slots of the target are moving', { needsCopy: false })
    const claim = () => this.#claim(connections, records, context)
    const isNew = records.every((record) => record === undefined)
    if (!isNew && !this.#hasClaimed) await awaitOwner(connections, await context.masters.find(), context)
    const claimed = isNew ? undefined : await claim()
    const masters = await context.masters.find()
    const feeds = masters.map((master) => new Feed(master, context))
    const reason = claimed && (this.#copyReason ?? obstacleToResuming(claimed, masters))
    if (reason !== undefined) await this.#checkCopy(reason, claimed as Writers, masters)
    const resumed = reason === undefined ? claimed : undefined
    if (resumed === undefined)
      context.display.notice('copying', `Copying the source${reason === undefined ? '' : ` again, because ${reason}`}.`)
    const writers = resumed ?? (await copy(feeds, async () => claimed ?? claim(), context))
    this.#copyReason = undefined
    const appliers: Applier[] = []
    for (const feed of feeds) {
      const positions = writers.all.map(({ stored }) => stored.positions[feed.master.name] as Position)
      const start = positions.reduce((a, b) => (a.offset <= b.offset ? a : b))
      if (resumed !== undefined) await feed.beginAt(start.id, start.offset)
      appliers.push(new Applier(feed, start, writers, context))
    }
    return new Watch(appliers, writers, context)
  }

  /** Throws if the flags forbid another copy, or if it could destroy the only copy of the data. */
  async #checkCopy(reason: string, writers: Writers, masters: readonly Master[]): Promise<void> {
    const keep = '--detach ends the import with the data that the target has.'
    if (!this.#flags.follow)
      throw failed(`The target cannot catch up, because ${reason}. --follow copies again. ${keep}`)
    const loss = reason === backlogGone ? await signOfLoss(writers, masters) : undefined
    if (loss === undefined) return
    const anew = 'To copy all the same, follow that with FLUSHALL and FUNCTION FLUSH on the target, and --follow.'
    throw failed(`${loss}, as after a restart without persistence, so it is not copied again. ${keep} ${anew}`)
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

const keysIn = (infos: readonly Info[]): number =>
  infos.flatMap((info) => [...keyCountsOf(info).values()]).reduce((sum, count) => sum + count, 0)

/**
 * Describes the evidence that the source has lost its data, or returns undefined. Another copy would then delete the
 * only remaining data. A Redis that has lost its data soon gets new keys, so a much smaller source counts too.
 */
async function signOfLoss({ all }: Writers, masters: readonly Master[]): Promise<string | undefined> {
  const connections = all.map(({ connection }) => connection)
  if (await areEmpty(connections)) return undefined
  if (keysIn(masters.map(({ info }) => info)) === 0) return 'The source is empty'
  const infos = await Promise.all(
    connections.map(async (connection) => infoIn(await connection.call('INFO', 'keyspace')))
  )
  const share = keysIn(infos) / masters.length
  const shrunk = masters.find(
    ({ name, info }) => !knowsStream(info, all[0]?.stored.positions[name]?.id) && keysIn([info]) < share / 2
  )
  return shrunk && `The source ${endpointText(shrunk.source)} has a new history and far fewer keys than the target`
}

/** Says why the replication streams cannot bring the target up to date. Returns undefined if they can. */
function obstacleToResuming({ all }: Writers, masters: readonly Master[]): string | undefined {
  if (all.some(({ stored, record }) => stored.stamp !== record.stamp)) return 'slots of the target have moved'
  if (all.some(({ stored }) => stored.phase !== 'following')) return 'the last copy is not complete'
  for (const { name, info } of masters) {
    for (const position of all.map(({ stored }) => stored.positions[name])) {
      if (position === undefined) return slotsMoved
      if (!canContinue(info, position)) return backlogGone
    }
  }
  return undefined
}

/**
 * Waits until the running import has caught up or stopped, before this process replaces it. Its spool may hold writes
 * that have left the backlog of the source.
 */
async function awaitOwner(
  connections: readonly TargetConnection[],
  masters: readonly Master[],
  context: Context
): Promise<void> {
  const hasCaughtUp = (record: ImportRecord | undefined): boolean =>
    masters.every(({ name, info }) => {
      const position = stateOf(record)?.positions[name]
      if (position === undefined) return false
      return canContinue(info, position) || position.offset >= Number(info.get('master_repl_offset'))
    })
  for (let [last, changedMs] = ['', 0]; ; await context.attempt.sleep(reconnectMs)) {
    const records = await recordsOf(connections)
    const batches = records.map((record) => record?.batch).join()
    if (records.every(hasCaughtUp) || (batches === last && performance.now() - changedMs > 4 * heartbeatMs)) return
    if (batches === last) continue
    if (last !== '') context.display.notice('waiting', 'Waiting for the running import to catch up.')
    last = batches
    changedMs = performance.now()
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
    for (let extent = first; ; ) {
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
        await attempt.sleep(isPassing(error) ? retryMs : compareMs)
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
        'The sides differ, so the import has not ended. --follow resumes it, and --finish --compare none ends it all the same.'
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
    for (const { attempt, display } = this.#context; ; ) {
      const [before, startMs] = [this.#sum(({ writes }) => writes), performance.now()]
      await attempt.sleep(statusMs)
      if (this.#isOver) return
      const [count, lagMs] = [this.#sum(({ writes }) => writes) - before, this.#lagMs]
      display.status({
        lagMs,
        lagBytes: this.#sum(({ lag }) => lag.bytes),
        writesPerSecond: Math.round((1000 * count) / (performance.now() - startMs)),
        ready: this.#isEqual && lagMs <= readyLagMsMax
      })
    }
  }
}
