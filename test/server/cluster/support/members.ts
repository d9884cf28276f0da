// A cluster in one process: members with the production log on disks in memory, and a network whose connections the
// test can cut. Nothing runs in another thread and all clocks are virtual, so a seed determines a run on any machine.
//
// Time is counted in turns of the event loop: a tick passes as soon as no job and no message is left, or after many
// busy turns. So time also passes, with all heartbeats delivered, while a test waits for a socket or a thread. With
// `hasManualTicks` it passes only when the test says so.
//
// Only one cluster can run at a time, because it replaces the timers of the engine.
import native from '#native'
import { Disk } from '../../../../lib/disk/fs.ts'
import {
  becomeMember,
  type IncomingSnapshot,
  type IncomingTable,
  type Member,
  type MemberOptions,
  openMember,
  type Version
} from '../../../../lib/member/member.ts'
import { turn } from '../../../../server/base/net/turn.ts'
import type { CatchUp } from '../../../../server/base/topology/catch-up.ts'
import type { StoredMembership } from '../../../../server/cluster/member/log/log.ts'
import { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { emptyMembership } from '../../../../server/cluster/raft/membership.ts'
import { type InstallSnapshot, type NodeId, none, type PeerMessage } from '../../../../server/cluster/raft/types.ts'
import { EngineTime } from '../../../../server/simulation/production/engine-time.ts'
import { Machine } from '../../../lib/support/machine.ts'

/** Each member has a path of its own, because errors name the files. */
const directoryOf = ({ id }: Pick<Node, 'id'>): string => `/data${id}`
const tickMs = 25
export const heartbeatTicks = 2
const epochMs = 1_700_000_000_000
/** More turns than a member or a server needs to react to an input with a job or a message. */
const idleTurnsPerTick = 4
/** Enough turns for several commits. */
const busyTurnsPerTick = 64

interface Node {
  readonly id: NodeId
  readonly machine: Machine
  readonly fs: native.FileSystem
  lives: number
  member: Member | undefined
  store: ClusterMember | undefined
}

export interface MembersOptions {
  /** Divides the members into several clusters of this size. */
  readonly groupSize?: number
  /** No tick passes unless the test calls `tick`. Jobs and messages still run. */
  readonly hasManualTicks?: boolean
  /** The address of a member for clients. */
  readonly addressOf?: (id: NodeId) => string
  readonly reads?: 'safe' | 'lease'
  /** Replaces the monotonic clock of the members, which by default follows the ticks. */
  readonly nowMs?: () => number
  readonly engine?: MemberOptions
  readonly logBytesMax?: number | undefined
  readonly onObstacle?: (by: NodeId, of: NodeId, catchUp: CatchUp) => void
  /** How long the next sync of a member's log takes. It is asked again with each tick while the answer is Infinity. */
  readonly syncMs?: (id: NodeId) => number
  readonly freeBytes?: (id: NodeId) => number | undefined
  /** The wall clock of each member, given the true time. */
  readonly wallMs?: (id: NodeId, trueMs: number) => number
  /** Raft's messages for which it returns true are lost. */
  readonly isLost?: (message: PeerMessage) => boolean
  /** For how many ticks Raft's messages and peer messages travel. */
  readonly delayTicks?: (from: NodeId, to: NodeId) => number
  /** The bytes that a member reports to have received from its leader. */
  readonly receivedBytes?: (id: NodeId) => number
  readonly onRole?: (id: NodeId) => void
  /** Called after each tick of a member that is not paused. */
  readonly onTick?: (id: NodeId) => void
}

export class Members {
  readonly nodes: readonly Node[]
  readonly failures: Error[] = []
  /** What members have reported about damaged tables. */
  readonly damages: string[] = []
  readonly clockReports: { readonly by: NodeId; readonly of: NodeId; readonly offsetMs: number | undefined }[] = []
  /** The members that exchange no peer messages. */
  readonly muted = new Set<NodeId>()
  /** How often a member has replaced its tables. */
  repaired = 0
  readonly #seed: number
  readonly #options: MembersOptions
  readonly #paused = new Set<NodeId>()
  /** The cut connections, as "from to". */
  readonly #cut = new Set<string>()
  readonly #travelling = new Set<{ readonly dueTicks: number; readonly arrive: () => void }>()
  readonly #time = new EngineTime()
  readonly #running: Promise<void>
  #isClosed = false
  #hasDelivered = false
  #busyTurns = 0
  /** Unless it is undefined, the pre-votes of all other members are lost. */
  #onlyCandidate: NodeId | undefined
  #shipped = 0
  #isStill = true
  ticks = 0
  /** The snapshots that were received completely, and the applied index when their files were free again. */
  readonly installed: { readonly at: number; readonly applied: number }[] = []

  private constructor(count: number, seed: number, options: MembersOptions) {
    this.#seed = seed
    this.#options = options
    this.nodes = Array.from({ length: count }, (_, i) => {
      const machine = new Machine(seed + i)
      return { id: i + 1, machine, fs: machine.fs, lives: 0, member: undefined, store: undefined }
    })
    this.#running = this.#run()
  }

  /** Starts all members. The first one campaigns without an election timeout. */
  static async start(count: number, seed: number, options: MembersOptions = {}): Promise<Members> {
    const members = new Members(count, seed, options)
    const { groupSize = count } = options
    const groupOf = (id: NodeId): number => Math.ceil(id / groupSize)
    for (const node of members.nodes) {
      const voters = members.nodes.map(({ id }) => id).filter((id) => groupOf(id) === groupOf(node.id))
      const membership: StoredMembership = { membership: { ...emptyMembership, voters } }
      await becomeMember(
        directoryOf(node),
        { clusterId: 'lakes', memberId: node.id, membership },
        members.#options.engine ?? {},
        node.machine.environment
      )
      await members.up(node)
    }
    for (let id = 1; id <= count; id += groupSize) members.store(id).campaignFirst()
    members.#isStill = false
    // The members compare their clocks at the first tick. Calls that need the time wait for that.
    if (options.hasManualTicks === true) members.tick()
    return members
  }

  /** The leader. If several members consider themselves leader, the one with the latest term. */
  get leader(): Node | undefined {
    const leading = this.nodes.filter(({ store }) => store?.leadership.isReady === true)
    const termOf = ({ store }: Node): number => store?.raftStatus.term ?? 0
    return leading.sort((a, b) => termOf(b) - termOf(a))[0]
  }

  node(id: NodeId): Node {
    const node = this.nodes[id - 1]
    if (node === undefined) throw new Error(`no node ${id}`)
    return node
  }

  store(id: NodeId): ClusterMember {
    return this.node(id).store as ClusterMember
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#cut.has(`${from} ${to}`)
  }

  /** The true time of day. */
  get wallMs(): number {
    return epochMs + this.#time.nowMs
  }

  /** Moves the clocks without any tick, as if all members had been blocked. */
  jump(ms: number): void {
    this.#time.pass(ms)
  }

  async #run(): Promise<void> {
    for (let [idle, turns] = [0, 0]; !this.#isClosed;) {
      const worked = await Promise.all(this.nodes.map(({ machine }) => machine.advance()))
      idle = worked.includes(true) || this.#hasDelivered ? 0 : idle + 1
      this.#hasDelivered = false
      if (idle === 0) this.#busyTurns++
      if (this.#options.hasManualTicks === true) continue
      if (idle < idleTurnsPerTick && ++turns < busyTurnsPerTick) continue
      this.tick()
      idle = 0
      turns = 0
    }
  }

  tick(): void {
    if (this.#isStill) return
    this.#time.pass(tickMs)
    this.ticks++
    for (const one of this.#travelling)
      if (one.dueTicks <= this.ticks && this.#travelling.delete(one)) this.#deliver(one.arrive)
    for (const { id, store } of this.nodes) {
      if (this.#paused.has(id)) continue
      store?.tick()
      this.#options.onTick?.(id)
    }
  }

  /** Lets the event loop turn until the condition holds, for at most this many seconds of ticks. */
  async until(isSo: () => boolean, seconds = 10): Promise<void> {
    const end = this.ticks + (seconds * 1_000) / tickMs
    while (!isSo()) {
      if (this.ticks > end || this.#isClosed) throw new Error('it never came to be so')
      await new Promise((resolve) => setImmediate(resolve))
    }
  }

  /** Lets this number of ticks pass, or fewer if the cluster is closed. */
  async pass(ticks: number): Promise<void> {
    const end = this.ticks + ticks
    while (this.ticks < end && !this.#isClosed) await new Promise((resolve) => setImmediate(resolve))
  }

  async elected(): Promise<ClusterMember> {
    await this.until(() => this.leader !== undefined)
    return this.leader?.store as ClusterMember
  }

  /** Resolves when no job and no message is left, or earlier if `isEnough` holds. */
  async quiet(isEnough = (): boolean => false): Promise<void> {
    for (let before = -1; before !== this.#busyTurns && !isEnough();) {
      before = this.#busyTurns
      for (let i = 0; i < idleTurnsPerTick; i++) await new Promise((resolve) => setImmediate(resolve))
    }
  }

  /** All members enter a new term without a leader, as after a failed election. None wins an election until `elect`. */
  async loseLeader(): Promise<void> {
    this.#onlyCandidate = none
    const term = 1 + Math.max(...this.nodes.map(({ store }) => store?.raftStatus.term ?? 0))
    for (const { id, store } of this.nodes)
      store?.receive([{ kind: 'voteResponse', from: (id % this.nodes.length) + 1, to: id, term, reject: true }])
    await this.until(() => this.nodes.every(({ store }) => (store?.raftStatus.term ?? term) >= term))
  }

  /** If there is no leader, these members campaign one after the other. Throws if none has a log that can win. */
  async elect(...ids: readonly NodeId[]): Promise<void> {
    const hasLeader = (): boolean => this.leader !== undefined
    for (const id of ids) {
      if (hasLeader()) break
      this.#onlyCandidate = id
      this.node(id).store?.campaignFirst()
      await this.quiet(hasLeader)
    }
    if (!hasLeader()) throw new Error(`None of the members ${ids} was elected.`)
    this.#onlyCandidate = undefined
  }

  async up(node: Node): Promise<void> {
    const { id } = node
    node.lives++
    const { engine, wallMs } = this.#options
    const clock = (): number => wallMs?.(id, this.wallMs) ?? this.wallMs
    const member = await openMember(directoryOf(node), { ...engine, clock }, node.machine.environment)
    node.member = member
    if (this.#options.syncMs !== undefined) this.#delaySyncs(id, member, this.#options.syncMs)
    // Everything is delivered until the test cuts a connection.
    member.keepFrom(1)
    node.store = new ClusterMember({
      member,
      config: {
        electionTicks: 20,
        heartbeatTicks,
        electionSeed: this.#seed * 100 + id * 10 + node.lives,
        readIdStart: node.lives * 2 ** 32,
        messageBytesMax: 1 << 20,
        inflightMessagesMax: 256,
        repeatedBytesMax: 1 << 10,
        checkQuorum: true,
        preVote: true,
        reads: this.#options.reads ?? 'safe',
        stepDownOnRemoval: true,
        forwardProposals: false,
        validateMembership: true,
        applyUnstable: false
      },
      send: (messages) => this.#send(messages),
      sendSnapshot: (message) => this.#sendSnapshot(member, node, message),
      sendPeerMessage: (to, message) => {
        if (this.#cut.has(`${id} ${to}`) || this.muted.has(id) || this.muted.has(to)) return
        this.#travel(id, to, () => this.node(to).store?.peerDispatcher.dispatch(id, message))
      },
      onClock: (of, offsetMs) => void this.clockReports.push({ by: id, of, offsetMs }),
      addressOf: this.#options.addressOf ?? ((member) => `member-${member}:6379`),
      nowMs: this.#options.nowMs ?? (() => this.#time.nowMs),
      freeBytes: () => this.#options.freeBytes?.(id) ?? Number.POSITIVE_INFINITY,
      logBytesMax: this.#options.logBytesMax,
      receivedBytes: () => this.#options.receivedBytes?.(id) ?? 0,
      onObstacle: (of, catchUp) => this.#options.onObstacle?.(id, of, catchUp),
      atEnd: (call) => turn.atEnd(call),
      onFailure: (error) => this.failures.push(error),
      onRole: () => this.#options.onRole?.(id),
      requestTables: (leader, index) => void this.#sendTables(this.node(leader), node, index),
      hasIntactVoter: async () =>
        this.nodes.some(
          ({ id: other, store, member }) =>
            other !== id && store?.isHalted === false && !store.isDamaged && !member?.isUnreadable
        ),
      onDamage: (damage) => this.damages.push(damage === undefined ? 'repaired' : `damaged ${id}`)
    })
  }

  /** As in the engine, one sync runs at a time, and the calls that arrive meanwhile share the next one. */
  #delaySyncs(id: NodeId, { log }: Member, syncMs: (id: NodeId) => number): void {
    const sync = log.sync.bind(log)
    let running = Promise.resolve()
    let next: Promise<void> | undefined
    const run = async (): Promise<void> => {
      next = undefined
      const synced = sync()
      let ms = syncMs(id)
      for (; ms === Number.POSITIVE_INFINITY && !this.#isStill; ms = syncMs(id)) await this.pass(1)
      for (const end = this.ticks + ms / tickMs; this.ticks < end && !this.#isStill;) await new Promise(setImmediate)
      await synced
    }
    log.sync = () => {
      next ??= running.then(run)
      running = next.catch(() => undefined)
      return next
    }
  }

  /** Changes a byte in the middle of the largest table of a member, or lets its reads fail. */
  damageTable({ fs, member }: Node, way: 'wrong byte' | 'bad sector' = 'wrong byte'): void {
    if (member === undefined) throw new Error('it is down')
    const { version, unpin } = member.pin()
    unpin()
    const [table] = version.levels.flat().sort((a, b) => b.fileBytes - a.fileBytes)
    if (table === undefined) throw new Error('it has no table')
    const path = member.pathOf(table)
    const bytes = Buffer.from(native.memoryDump(fs, path))
    const middle = bytes.length >>> 1
    bytes.writeUInt8(bytes.readUInt8(middle) ^ 0xff, middle)
    if (way === 'wrong byte') native.memoryOverwrite(fs, path, bytes)
    else native.memoryFaults(fs, { atCall: 0, badFile: path, badOffset: middle })
  }

  /** Stops a member and destroys the first of its tables. */
  async loseTable(node: Node): Promise<void> {
    const { fs, member } = node
    const pinned = member?.pin()
    const [table] = pinned?.version.levels.flat() ?? []
    pinned?.unpin()
    if (member === undefined || table === undefined) throw new Error('it has no table')
    const path = member.pathOf(table)
    await this.down(node)
    native.memoryOverwrite(fs, path, Buffer.from('no table'))
  }

  async #sendTables(from: Node, to: Node, index: number): Promise<void> {
    const { member, store } = from
    if (member === undefined || store?.leadership.isReady !== true || this.#cut.has(`${from.id} ${to.id}`)) return
    to.store?.receiving(true)
    // A member with a full disk cannot flush, so its tables stay too old to be sent.
    await member.flush().catch((error) => {
      if (error.code !== 'VARVE_DISK_FULL') throw error
    })
    const { version, unpin } = member.pin()
    try {
      if (version.flushed.index < index) return
      const incoming = await this.#ship(member, version, from, to)
      if ((await to.store?.takeTables(incoming)) === true) this.repaired++
    } finally {
      to.store?.receiving(false)
      unpin()
    }
  }

  /** Ends the process of a member, without a message to the others. */
  async down(node: Node): Promise<void> {
    const { store } = node
    node.store = undefined
    store?.halt()
    await store?.close()
  }

  /** Cuts the connection between two members in both directions. */
  cut(from: NodeId, to: NodeId): void {
    this.#cut.add(`${from} ${to}`)
  }

  isolate(id: NodeId): void {
    for (const other of this.nodes) {
      if (other.id === id) continue
      this.cut(id, other.id)
      this.cut(other.id, id)
    }
  }

  mend(): void {
    this.#cut.clear()
  }

  /** Pauses a member: time passes for the others, and no message reaches it or leaves it. */
  pause(id: NodeId): void {
    this.#paused.add(id)
    this.isolate(id)
  }

  /** Resumes the member. The messages sent in the meantime are lost. */
  resume(id: NodeId): void {
    this.#paused.delete(id)
    this.mend()
  }

  async close(): Promise<void> {
    this.#isStill = true
    try {
      for (const node of this.nodes) await this.down(node)
    } finally {
      this.#isClosed = true
      await this.#running
      this.#time.end()
    }
    for (const { machine } of this.nodes) machine.release()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Flushes all applied entries to tables and removes them from the log. */
  async cutLog({ member }: Node, index: number): Promise<void> {
    if (member === undefined) throw new Error('it is down')
    // No ticks during this time, because a tick would retain the entries that other members need.
    this.#isStill = true
    member.keepFrom(Number.POSITIVE_INFINITY)
    await member.flush()
    this.#isStill = false
    if (member.log.firstIndex <= index) throw new Error(`the log still begins at ${member.log.firstIndex}`)
  }

  async #sendSnapshot(member: Member, from: Node, message: InstallSnapshot): Promise<void> {
    const to = this.node(message.to)
    if (to.member === undefined || this.#cut.has(`${from.id} ${to.id}`)) throw new Error('it does not get there')
    const { version, unpin } = member.pin()
    try {
      const ref = await this.#ship(member, version, from, to)
      const { membership } = version.flushed.membership as StoredMembership
      const { index, term } = version.flushed
      await to.store?.install({ ...message, snapshot: { index, term, membership, ref } })
      this.installed.push({ at: index, applied: to.member.applied.index })
    } finally {
      unpin()
    }
  }

  #send(messages: readonly PeerMessage[]): void {
    const byPeer = new Map<NodeId, PeerMessage[]>()
    for (const message of messages) {
      if (message.kind === 'preVote' && message.from !== (this.#onlyCandidate ?? message.from)) continue
      if (this.#options.isLost?.(message) === true) continue
      const to = byPeer.get(message.to)
      if (to === undefined) byPeer.set(message.to, [message])
      else to.push(message)
    }
    for (const [to, some] of byPeer) {
      const [first] = some
      if (first === undefined || this.#cut.has(`${first.from} ${to}`)) continue
      this.#travel(first.from, to, () => this.node(to).store?.receive(some))
    }
  }

  #travel(from: NodeId, to: NodeId, arrive: () => void): void {
    const ticks = this.#options.delayTicks?.(from, to) ?? 0
    if (ticks === 0) this.#deliver(arrive)
    else this.#travelling.add({ dueTicks: this.ticks + ticks, arrive })
  }

  #deliver(receive: () => void): void {
    setImmediate(() => {
      this.#hasDelivered = true
      receive()
    })
  }

  async #ship(member: Member, version: Version, from: Node, to: Node): Promise<IncomingSnapshot> {
    const { executor, fs } = to.machine.environment()
    const disk = new Disk(fs, executor)
    const tables: IncomingTable[] = []
    try {
      for (const [level, files] of version.levels.entries()) {
        for (const table of files) {
          const path = `${directoryOf(to)}/shipped${++this.#shipped}.sst`
          await disk.writeFile(path, native.memoryDump(from.fs, member.pathOf(table)))
          tables.push({ level, table, path })
        }
      }
      await disk.syncDirectory(directoryOf(to))
      return { flushed: version.flushed, tables, dataFormat: version.dataFormat }
    } finally {
      native.release(executor)
    }
  }
}
