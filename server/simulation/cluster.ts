// Cluster: the nodes of a simulation with their network and disks, and the events from outside: nodes crash, restart,
// lose their disk, join and are removed.
import type { LogIndex, Membership, NodeId, PeerMessage } from '../cluster/raft/types.ts'
import { MemoryDisk, type NodeDisk } from './disk.ts'
import { Invariants } from './invariants.ts'
import { Machine } from './machine.ts'
import { Network } from './network.ts'
import { type NodeContext, SimulatedNode } from './node.ts'
import type { Random } from './random.ts'
import type { Scheduler } from './scheduler.ts'
import type { Settings } from './settings.ts'
import type { Trace } from './trace.ts'

/** Creates the disk of a node. Tests use it to simulate other storage. */
export type DiskMaker = () => NodeDisk

interface ClusterOptions {
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly random: Random
  readonly settings: Settings
  readonly makeDisk?: DiskMaker
}

export class Cluster {
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly network: Network
  readonly invariants: Invariants
  readonly #nodeContext: NodeContext
  readonly #random: Random
  readonly #nodes = new Map<NodeId, SimulatedNode>()
  readonly #makeDisk: DiskMaker
  #idsGiven = 0
  /** Voters whose disk is lost, until the membership no longer contains them. */
  readonly #dead = new Set<NodeId>()
  crashes = 0
  snapshots = 0

  constructor({ scheduler, trace, random, settings, makeDisk = () => new MemoryDisk() }: ClusterOptions) {
    this.scheduler = scheduler
    this.trace = trace
    this.#random = random
    this.#makeDisk = makeDisk
    const founding = Machine.founding(foundingMembership(settings))
    this.invariants = new Invariants({ ...founding, hash: Machine.restore(founding).hash })
    this.network = new Network(scheduler, random.stream('network'), settings.conditions, {
      deliver: (message) => this.#deliver(message),
      lost: (message) => this.#lost(message)
    })
    this.#nodeContext = {
      scheduler,
      network: this.network,
      invariants: this.invariants,
      trace,
      settings: settings.node,
      installed: () => {
        this.snapshots++
      }
    }
    for (let i = 0; i < settings.voters + settings.learners; i++) {
      const disk = this.#makeDisk()
      const commit = founding.index
      disk.sync(disk.append({ snapshot: founding, entries: [], hardState: { term: founding.term, vote: 0, commit } }))
      this.#place(disk, this.#freshId()).start()
    }
  }

  /** All nodes that were not removed. */
  get nodes(): SimulatedNode[] {
    return [...this.#nodes.values()]
  }

  get ids(): NodeId[] {
    return [...this.#nodes.keys()]
  }

  node(id: NodeId): SimulatedNode | undefined {
    return this.#nodes.get(id)
  }

  /** The leader with the highest term, unless it is paused. */
  get leader(): SimulatedNode | undefined {
    let leader: SimulatedNode | undefined
    for (const node of this.#nodes.values()) {
      if (node.isLeader && !node.isPaused && node.term >= (leader?.term ?? 0)) leader = node
    }
    return leader
  }

  get committedLast(): LogIndex {
    return this.invariants.committedLast
  }

  get dead(): ReadonlySet<NodeId> {
    return this.#dead
  }

  crash(node: SimulatedNode): void {
    if (!node.isRunning) return
    this.crashes++
    node.crash()
  }

  /** Starts a node if it is not running. */
  restart(id: NodeId): void {
    const node = this.#nodes.get(id)
    if (node !== undefined && !node.isRunning) node.start()
  }

  /** Adds a new node with an empty disk. It becomes a member only by a membership change. */
  join(): NodeId {
    const id = this.#freshId()
    this.#place(this.#makeDisk(), id).start()
    return id
  }

  /** Replaces the disk of a node by an empty one and restarts it. Returns its new id. */
  wipe(node: SimulatedNode): NodeId {
    this.crash(node)
    const disk = this.#makeDisk()
    const id = this.#identityOf(disk, node.id)
    this.trace.note('wipe', node.id, id)
    if (id !== node.id) {
      this.#nodes.delete(node.id)
      this.#dead.add(node.id)
    }
    this.#place(disk, id).start()
    return id
  }

  /** Stops a node for ever, after it was removed from the membership or was never added. */
  retire(id: NodeId): void {
    this.#dead.delete(id)
    const node = this.#nodes.get(id)
    if (node === undefined) return
    if (node.isRunning) node.crash()
    this.#nodes.delete(id)
  }

  // A node with an empty disk has forgotten its votes and acknowledgements, so it must not keep its id.
  #identityOf(disk: NodeDisk, _formerId: NodeId): NodeId {
    return disk.identity ?? this.#freshId()
  }

  #freshId(): NodeId {
    this.#idsGiven++
    return this.#idsGiven
  }

  #place(disk: NodeDisk, id: NodeId): SimulatedNode {
    disk.identity = id
    const node = new SimulatedNode(id, disk, this.#nodeContext, this.#random.stream(`node ${id}`))
    this.#nodes.set(id, node)
    return node
  }

  #deliver(message: PeerMessage): void {
    const node = this.#nodes.get(message.to)
    if (node === undefined || !node.isRunning) {
      this.#lost(message)
      return
    }
    node.receive(message)
    if (message.kind === 'snapshot')
      this.#nodes.get(message.from)?.reportSnapshot(message.to, true, this.network.delayMs())
  }

  #lost(message: PeerMessage): void {
    this.trace.note('lost', message.from, message.to)
    const sender = this.#nodes.get(message.from)
    const delayMs = 2 * this.network.delayMs()
    if (message.kind === 'snapshot') sender?.reportSnapshot(message.to, false, delayMs)
    else if (this.#random.chance(10)) sender?.reportUnreachable(message.to, delayMs)
  }
}

function foundingMembership({ voters, learners }: Settings): Membership {
  const ids = Array.from({ length: voters + learners }, (_, at) => at + 1)
  return {
    voters: ids.slice(0, voters),
    votersOutgoing: [],
    learners: ids.slice(voters),
    learnersNext: [],
    autoLeave: false
  }
}
