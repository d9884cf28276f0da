// The source of a following import: it finds the masters, receives the replication stream of each, and measures the lag.
import { endpointText } from '../../../../base/net/addresses.ts'
import { ReplyError } from '../../../../base/protocol/resp-replies.ts'
import { temporaryExit } from '../../../../tooling/connection/retry.ts'
import { exit, exitCodes, isExit } from '../../../../tooling/terminal/exit.ts'
import { Download } from '../download.ts'
import { Lost, SourceConnection } from '../live/connection.ts'
import { type Info, infoIn, type Node, nodesOf, partOf, productOf } from '../live/nodes.ts'
import { headOf, introduce, isUnlinked, receive } from '../live/replica.ts'
import { nodeAt, type Source } from '../live/source.ts'
import type { ScratchPlace } from '../temporary-file.ts'
import { type FollowAttempt, isTransient, Restart, reconnectMs } from './attempt.ts'
import type { Display } from './display.ts'
import { canContinue, isOnStream, type Origin, type Position, runOf, standingOfAll, standings } from './history.ts'
import { Spool } from './stream.ts'

export interface Master extends Node {
  /** The slots of the master as CLUSTER NODES lists them, or `all` outside of a cluster. A failover keeps this name. */
  readonly name: string
}

const withoutFollow = 'Without --follow, the import copies it once, while its writers are stopped.'

const othersMax = 16

const distinct = (all: readonly Source[]): Source[] => [...new Map(all.map((one) => [endpointText(one), one])).values()]

/** Finds the nodes to follow, also after a failover, for which it remembers their replicas. */
export class Masters {
  readonly #url: Source
  /** The node at which the masters were last found. */
  #last: Source | undefined
  /** The other known nodes, any of which may become a master. */
  #others: readonly Source[] = []

  constructor(url: Source) {
    this.#url = url
  }

  /**
   * Returns the masters that best continue the positions, which may be not at all. It asks the node of the URL, the
   * nodes that an import with this URL has followed, and their replicas.
   */
  async find(positions: readonly Position[]): Promise<readonly Master[]> {
    // A user of the target can write any address into the record, and must not get the password of the source by that.
    const recorded = (this.#url.password === undefined ? positions : []).flatMap(({ origin }) =>
      origin?.url === endpointText(this.#url) ? nodeAt(this.#url, origin.host, origin.port) : []
    )
    const followed = this.#last === undefined ? recorded : [this.#last, ...recorded]
    const trusted = [...followed, this.#url].map(endpointText)
    const candidates = distinct([...followed, this.#url, ...this.#others])
    let best: { source: Source; masters: readonly Master[]; standing: number } | undefined
    let fault: unknown
    let isFollowedAway = false
    for (const source of candidates) {
      try {
        const nodes = await nodesOf(source)
        const { info, isInCluster } = nodes[0] as Node
        const standing = positions.length === 0 ? standings.unknown : standingOfAll(nodes, positions)
        const isSuccessor = info.get('role') === 'master' && standing > standings.unknown
        // While the followed node is away, a node without its history says nothing about the source.
        const isTrusted = trusted.includes(endpointText(source)) && (standing > standings.unknown || !isFollowedAway)
        if (!isInCluster && !isSuccessor && !isTrusted) continue
        // A master that has restarted yields to a replica that was promoted meanwhile.
        const isPreferred = isSuccessor && standing === standings.continued && best?.source === candidates[0]
        if (best === undefined || standing > best.standing || (isPreferred && standing === best.standing))
          best = { source, masters: await Promise.all(nodes.map((node) => this.#named(node))), standing }
        if (positions.length === 0 || standing >= (isInCluster ? standings.continued : standings.same)) break
      } catch (error) {
        if (!isExit(error)) throw error
        fault ??= error
        isFollowedAway ||= source === candidates[0] && positions.length > 0
      }
    }
    if (best === undefined) throw fault
    this.#last = best.source
    for (const { info, isInCluster } of best.masters) if (!isInCluster) this.noteReplicas(info)
    return best.masters
  }

  originOf({ source: { host, port }, info }: Master): Origin {
    return { host, port, url: endpointText(this.#url), run: runOf(info) }
  }

  noteReplicas(info: Info): void {
    const replicas = [...info].filter(([name]) => /^slave\d+$/.test(name))
    this.#note(replicas.map(([, value]) => [partOf(value, 'ip'), partOf(value, 'port')]))
  }

  /** Asks a node of a cluster for its current `Master.name`. The name lists slots that are moving in brackets. */
  async nameAt(connection: SourceConnection): Promise<string> {
    const reply = await connection.call('CLUSTER', 'NODES')
    if (reply instanceof ReplyError) throw connection.refusal('CLUSTER NODES', reply)
    this.#note([...String(reply).matchAll(/^\w+ ([\w.:-]+):(\d+)@/gm)].map((match) => match.slice(1)))
    return /\bmyself\b.* connected(.*)/.exec(String(reply))?.[1]?.trim() ?? ''
  }

  #note(addresses: readonly (string | undefined)[][]): void {
    // An import is a replica with the port 0.
    const others = addresses.flatMap(([host, port]) =>
      host && Number(port) > 0 ? nodeAt(this.#url, host, Number(port)) : []
    )
    // A replica leaves its master when it is promoted, so former ones are kept.
    this.#others = distinct([...others, ...this.#others]).slice(0, othersMax)
  }

  async #named(node: Node): Promise<Master> {
    const { info } = node
    const endpoint = endpointText(node.source)
    const obstacle = obstacleIn(info)
    if (obstacle !== undefined)
      throw exit(exitCodes.failed, `The source ${endpoint} cannot be followed: ${obstacle}. ${withoutFollow}`)
    if (info.get('master_link_status') === 'down')
      throw temporaryExit(`The source ${endpoint} is a replica without its master.`)
    if (!node.isInCluster) return { ...node, name: 'all' }
    using connection = await SourceConnection.open(node.source)
    const name = await this.nameAt(connection)
    if (name === '' || name.includes('[')) throw temporaryExit(`Slots of the source ${endpoint} are moving.`)
    return { ...node, name }
  }
}

function obstacleIn(info: Info): string | undefined {
  if (info.has('varve_version')) return 'it is varve, whose PSYNC sends no writes after the snapshot'
  if (!info.has('master_repl_offset')) return 'it forbids INFO, or shows no offset for PSYNC there'
  if (Number.parseInt(info.get('redis_version') ?? '', 10) >= 7) return undefined
  return `it is ${productOf(info)}, and versions before 7.0 send no exact expiry times to replicas`
}

export interface SourceContext {
  readonly attempt: FollowAttempt
  readonly masters: Masters
  readonly display: Display
  readonly directory: string
}

export const backlogGone = 'the backlog of the source does not reach back to the last write that was imported'
export const slotsMoved = 'slots of the source have moved'

const acknowledgeMs = 100

/**
 * The connection to one master as its replica. It puts the stream into a spool, acknowledges what the target has
 * stored, and continues at the next byte after a broken connection or a failover.
 */
export class Feed {
  readonly spool: Spool
  /** Once the feed has connected, its `info` is from the process that sends the stream. */
  master: Master
  /** The replication id of the stream. It is empty until the stream has begun. */
  id = ''
  /** It is replaced whenever the stream begins or continues. */
  origin: Origin | undefined
  readonly startMs: number = performance.now()
  /** The offset of the last byte that was received. */
  offset = 0
  /**
   * Returns the offset that the target has stored. The feed acknowledges only this offset, because WAIT and a shutdown
   * of the source rely on it.
   */
  storedOffset: () => number = () => 0
  /** Whether the target has stored all whole transactions that were received. */
  isDrained: () => boolean = () => false
  readonly #context: SourceContext
  #connection: SourceConnection | undefined
  /** The positions of the shards when the stream began. Those of some may lie ahead of it. */
  #applied: readonly Position[] = []

  constructor(master: Master, context: SourceContext) {
    this.master = master
    this.#context = context
    this.spool = new Spool(context.directory)
    context.attempt.onEnd(() => {
      this.disconnect()
      this.spool.close()
    })
  }

  /** Downloads a snapshot to the place and returns its offset. The stream after it goes to the spool. */
  async beginWithSnapshot(place: ScratchPlace): Promise<number> {
    const connection = await this.#connect()
    const onResync = (id: string, offset: number): void => {
      this.id = id
      this.offset = offset
      this.origin = this.#context.masters.originOf(this.master)
    }
    const head = await headOf(connection, ['PSYNC', '?', '-1'], onResync).catch((error: unknown) => {
      // Some proxies refuse a command by closing the connection.
      if (error instanceof Lost && !error.isSilence && this.id === '') return new ReplyError(error.reason)
      throw error
    })
    if (head instanceof ReplyError) throw refusal(connection, head)
    if (this.id === '') throw refusal(connection, new ReplyError('its snapshot has no offset'))
    using download = new Download(place)
    await receive(connection, head, download)
    const { offset } = this
    this.#context.attempt.spawn(() => this.#run())
    return offset
  }

  /** Begins the stream at the earliest of the positions, and returns that. */
  async beginAt(positions: readonly Position[]): Promise<Position> {
    const start = positions.reduce((a, b) => (a.offset <= b.offset ? a : b))
    this.id = start.id
    this.offset = start.offset
    this.#applied = positions
    await this.#continue()
    this.#context.attempt.spawn(() => this.#run())
    return start
  }

  /** Takes the positions that the former owner has reached since `beginAt`. Returns false if it had another stream. */
  expect(positions: readonly Position[]): boolean {
    this.#applied = positions
    return positions.every((position) => position.id === this.id || isOnStream(this.master.info, position))
  }

  /** Closes the connection. Unless the attempt has ended, the feed then looks for its master and connects again. */
  disconnect(): void {
    this.#connection?.close()
  }

  async #connect(): Promise<SourceConnection> {
    this.disconnect()
    const connection = await SourceConnection.open(this.master.source)
    this.#connection = connection
    this.#context.attempt.check()
    // The source may have restarted since it was found.
    this.master = { ...this.master, info: infoIn(await connection.call('INFO')) }
    // With this capability, the source names its new id after a failover.
    await introduce(connection, ['capa', 'psync2']).catch((error: unknown) => {
      throw error instanceof Lost && this.id === '' ? refusal(connection, new ReplyError(error.reason)) : error
    })
    return connection
  }

  async #continue(): Promise<void> {
    const connection = await this.#connect()
    const { info } = this.master
    const positions = [this.#position, ...this.#applied.filter(({ offset }) => offset > this.offset)]
    // A PSYNC that fails would make the source write a snapshot.
    if (!positions.every((position) => canContinue(info, position)))
      throw new Restart(`the source ${connection.endpoint} cannot continue its stream`, { needsCopy: false })
    connection.send(['PSYNC', this.id, this.offset + 1])
    const line = await connection.line()
    if (line.startsWith('-')) throw refusal(connection, new ReplyError(line.slice(1)))
    const [word, id = this.id] = line.split(' ')
    if (word !== '+CONTINUE') throw new Restart(backlogGone, { needsCopy: true })
    this.id = id
    this.origin = this.#context.masters.originOf(this.master)
    this.#context.display.notice('resumed', `Following ${connection.endpoint} from offset ${this.offset}.`)
  }

  get #position(): Position {
    return { id: this.id, offset: this.offset, database: 0, origin: this.origin }
  }

  async #reconnect(): Promise<void> {
    const { attempt, masters } = this.#context
    let found: readonly Master[] = []
    let master: Master | undefined
    try {
      found = await masters.find([this.#position])
      master = found.find(({ name }) => name === this.master.name)
      if (master === undefined) throw new Restart(slotsMoved, { needsCopy: true })
      this.master = master
      await this.#continue()
    } catch (error) {
      // The snapshot and the spool may have the only copy of some writes, and end with the attempt.
      const standing = standingOfAll(master === undefined ? found : [this.master], [this.#position])
      if (error instanceof Restart ? standing < standings.continued : !isTransient(error)) {
        this.disconnect()
        await attempt.until(() => this.isDrained())
      }
      throw error
    }
  }

  async #run(): Promise<never> {
    const { attempt, display } = this.#context
    for (let isConnected = true; ; isConnected = false) {
      try {
        if (!isConnected) await this.#reconnect()
        await this.#receive(this.#connection as SourceConnection)
      } catch (error) {
        attempt.check()
        if (!isTransient(error)) throw error
        display.notice('waiting', `${error.message} Trying again.`)
        if (!isConnected) await attempt.sleep(reconnectMs)
      }
    }
  }

  async #receive(connection: SourceConnection): Promise<never> {
    const timer = setInterval(() => connection.send(['REPLCONF', 'ACK', this.storedOffset()]), acknowledgeMs)
    try {
      for (;;) {
        while (!this.spool.hasRoom) await this.#context.attempt.sleep(acknowledgeMs)
        const chunk = await connection.chunk()
        this.spool.append(chunk)
        this.offset += chunk.length
        // The pause gathers small writes of the source, each of which would otherwise cost two system calls.
        if (chunk.length < 2 ** 14) await this.#context.attempt.sleep(2)
      }
    } finally {
      clearInterval(timer)
    }
  }
}

function refusal(connection: SourceConnection, error: ReplyError): Error {
  const fault = `The source ${connection.endpoint} refuses PSYNC (${connection.quote(error)})`
  if (isUnlinked(error) || error.code === 'BUSY') return temporaryExit(`${fault}.`)
  return exit(
    exitCodes.failed,
    `${fault}, which --follow needs. Allow PSYNC and REPLCONF for the user. ${withoutFollow}`
  )
}

interface Sample {
  readonly askedMs: number
  readonly offset: number
}

const sampleMs = 100
const samplesMax = 1_024
const slotsCheckMs = 1_000

/**
 * Asks a master for its offset ten times a second. The stream has no times, so the lag is the age of the latest answer
 * that the target has reached: the target has every write that is older.
 */
export class Lag {
  readonly #feed: Feed
  readonly #context: SourceContext
  /** The offsets that the master has reported and the target has not stored yet. */
  #samples: Sample[] = []
  /** When the master was asked for the latest offset that the target has stored. */
  #reachedMs: number
  #slotsDueMs = 0
  #connection: SourceConnection | undefined

  constructor(feed: Feed, context: SourceContext) {
    this.#feed = feed
    this.#context = context
    this.#reachedMs = feed.startMs
    context.attempt.onEnd(() => this.#connection?.close())
    context.attempt.spawn(() => this.#run())
  }

  get ms(): number {
    return Math.round(performance.now() - this.#advance())
  }

  get bytes(): number {
    return Math.max(0, Math.max(this.#samples.at(-1)?.offset ?? 0, this.#feed.offset) - this.#feed.storedOffset())
  }

  /** Resolves when the target has all that the master had written at the call. */
  catchUp(): Promise<void> {
    const nowMs = performance.now()
    this.#slotsDueMs = 0
    return this.#context.attempt.until(() => this.#advance() > nowMs)
  }

  #advance(): number {
    const stored = this.#feed.storedOffset()
    const reached = this.#samples.splice(0, this.#samples.findLastIndex(({ offset }) => offset <= stored) + 1)
    this.#reachedMs = reached.at(-1)?.askedMs ?? this.#reachedMs
    return this.#reachedMs
  }

  async #run(): Promise<never> {
    for (const { attempt } = this.#context; ; await attempt.sleep(sampleMs)) {
      try {
        const { master } = this.#feed
        using connection = await SourceConnection.open(master.source)
        this.#connection = connection
        for (; this.#feed.master === master; await attempt.sleep(sampleMs)) await this.#sample(connection)
      } catch (error) {
        // The feed reports a lost source. Without answers, the lag grows.
        if (!isExit(error)) throw error
      }
    }
  }

  async #sample(connection: SourceConnection): Promise<void> {
    const feed = this.#feed
    const { masters } = this.#context
    const askedMs = performance.now()
    const info = infoIn(await connection.call('INFO', 'replication'))
    if (info.get('master_replid') !== feed.id || info.get('master_link_status') === 'down') return
    if (!feed.master.isInCluster) masters.noteReplicas(info)
    else if (askedMs >= this.#slotsDueMs) {
      this.#slotsDueMs = askedMs + slotsCheckMs
      if ((await masters.nameAt(connection)) !== feed.master.name) {
        this.#slotsDueMs = 0
        return feed.disconnect()
      }
    }
    if (this.#samples.length >= samplesMax) this.#samples = this.#samples.filter((_, i) => i % 2 === 0)
    this.#samples.push({ askedMs, offset: Number(info.get('master_repl_offset')) })
  }
}
