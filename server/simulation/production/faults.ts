// ProductionFaults: executes the faults of a plan on a cluster of production code.
import native from '#native'
import type { Database } from '../../../lib/index.ts'
import { allOwners, orphanGcStep } from '../../../lib/internal/collections.ts'
import { isOfLinks, type LinkFaultKind, linkFaults } from '../link-faults.ts'
import { split } from '../network.ts'
import type { Fault } from '../plan.ts'
import { pickOf } from '../random.ts'
import { type FaultEffect, Timetable } from '../timetable.ts'
import type { ProductionCluster } from './cluster.ts'
import { diskOperations } from './host.ts'
import type { ProductionNode } from './node.ts'
import { Operator } from './operator.ts'
import type { ProductionFaultKind } from './plan.ts'

type Make = (fault: Fault<ProductionFaultKind>, target: ProductionNode) => FaultEffect

const checkMs = 2
const truncationCheckMs = 20
const leaderlessMsMax = 10_000
const restartMs = 50
const burst = 8
const jumpsMs = [700, -700, 10_000, -10_000, 86_400_000, -86_400_000]

const { write, sync, names, directorySync } = diskOperations

export class ProductionFaults {
  readonly operator: Operator
  readonly #cluster: ProductionCluster
  readonly #timetable: Timetable<ProductionFaultKind, ProductionNode>
  // Reconnects the follower that `#leaveBehind` has isolated. Only one is isolated at a time, so that the others keep a
  // quorum.
  #rejoin: (() => void) | undefined
  /** The node whose tables are damaged. The others always have whole ones. */
  #damaged: ProductionNode | undefined
  /** The node whose clock differs from all others. */
  #mistimed: ProductionNode | undefined
  /** By how much all clocks are set at present. */
  #jumpMs = 0
  #awaitsBuild = false
  #isOver = false

  constructor(cluster: ProductionCluster, plan: readonly Fault<ProductionFaultKind>[]) {
    this.#cluster = cluster
    this.operator = new Operator(cluster)
    const { scheduler, trace } = cluster
    this.#timetable = new Timetable<ProductionFaultKind, ProductionNode>(plan, {
      scheduler,
      trace,
      targetOf: (fault) => this.#targetOf(fault),
      make: (fault, target) => this.make(fault, target)
    })
  }

  get begun(): readonly Fault<ProductionFaultKind>[] {
    return this.#timetable.begun
  }

  get happened(): number {
    return this.#timetable.happened
  }

  /** Ends all faults and starts no new ones. */
  end(): void {
    this.#isOver = true
    this.#timetable.end()
    this.#rejoin?.()
    this.#cluster.network.endStorm()
    for (const node of this.#cluster.nodes) this.#cluster.restart(node)
  }

  /** Starts a fault at once. */
  make(fault: Fault<ProductionFaultKind>, target: ProductionNode): FaultEffect {
    const { kind } = fault
    return isOfLinks(kind) ? linkFaults(this.#cluster)[kind](fault, target.id) : this.#makers[kind](fault, target)
  }

  // Half of the faults hit the leader, if there is one.
  #targetOf({ pick, second }: Fault<ProductionFaultKind>): ProductionNode | undefined {
    const leader = pick % 2 === 0 ? this.#cluster.leader : undefined
    return leader ?? pickOf(this.#cluster.nodes, second)
  }

  readonly #makers: Readonly<Record<Exclude<ProductionFaultKind, LinkFaultKind>, Make>> = {
    power: (_fault, target) => this.#down('power', [target]),
    powerMany: (fault) => this.#down('power', this.#some(fault)),
    powerAll: () => this.#down('power', this.#cluster.nodes),
    kill: (_fault, target) => this.#down('kill', [target]),
    killMany: (fault) => this.#down('kill', this.#some(fault)),
    killAll: () => this.#down('kill', this.#cluster.nodes),
    pause: (_fault, target) => {
      if (!target.isRunning || target.isPaused) return 'nothing'
      target.pause()
      return () => target.resume()
    },
    slowDisk: ({ second }, { host }) => {
      host.slowness = 5 + (second % 40)
      return () => {
        host.slowness = 1
      }
    },
    failSync: ({ second }, target) => this.#failDisk(target, second, sync),
    failDisk: ({ second }, target) => this.#failDisk(target, second, write | sync | names | directorySync),
    transfer: ({ second }, target) => {
      const to = pickOf(this.#cluster.ids, second) ?? 0
      target.operate((store) => store.transferLeader(to))
      return undefined
    },
    grow: ({ second }) => this.operator.grow(second % 4 === 0 ? 'replica' : 'voter'),
    shrink: (_fault, target) => this.operator.shrink(target),
    wipe: (_fault, target) => this.operator.wipe(target),
    oldCopy: (_fault, target) => this.operator.oldCopy(target),
    clone: ({ second }, target) => this.operator.clone(target, second % 2 === 0),
    recover: () => this.operator.recover(),
    interrupt: (fault) => this.#interrupt(fault),
    leaveBehind: (fault) => this.#leaveBehind(fault),
    damage: ({ second }, target) => this.#damage(target, second),
    clock: ({ second }, target) => {
      this.#mistimed ??= target
      return this.setClocks([this.#mistimed], pickOf(jumpsMs, second) ?? 0)
    },
    clockAll: ({ second }) => this.setClocks(this.#cluster.nodes, (second % 120_000) - 60_000),
    handback: (_fault, target) => this.#handBack(this.#cluster.leader ?? target)
  }

  setClocks(nodes: readonly ProductionNode[], jumpMs: number): FaultEffect {
    const move = (byMs: number): void => {
      for (const node of nodes) node.clockJumpMs += byMs
      if (nodes.length > 1) this.#jumpMs += byMs
      this.#cluster.majorityJumpMs = Math.max(this.#cluster.majorityJumpMs, this.#jumpMs)
    }
    move(jumpMs)
    return () => move(-jumpMs)
  }

  #some({ second }: Fault<ProductionFaultKind>): readonly ProductionNode[] {
    return this.#cluster.nodes.filter((_, at) => (second >>> at) % 2 === 0)
  }

  #down(how: 'power' | 'kill', nodes: readonly ProductionNode[]): FaultEffect {
    const running = nodes.filter(({ isRunning }) => isRunning)
    if (running.length === 0) return 'nothing'
    for (const node of running) {
      if (how === 'power') this.#cluster.cutPower(node)
      else this.#cluster.kill(node)
    }
    return () => {
      for (const node of running) this.#cluster.restart(node)
    }
  }

  // Isolates the leader until another one is elected, then transfers leadership back at once, before the new leader has
  // written much.
  #handBack(target: ProductionNode): FaultEffect {
    if (!target.isLeader) return 'nothing'
    const { network, scheduler, ids } = this.#cluster
    const links = split(ids, new Set([target.id]))
    let isCut = true
    const heal = (): void => {
      if (isCut) network.heal(links)
      isCut = false
    }
    const look = (): void => {
      if (!isCut) return
      const next = this.#cluster.nodes.find((node) => node !== target && node.isLeader)
      if (next === undefined) scheduler.after(checkMs, look)
      else {
        heal()
        next.operate((store) => store.transferLeader(target.id))
      }
    }
    network.cut(links)
    // These records make the log of the isolated leader longer than that of its successor, so that later writes of
    // clients are further behind in it.
    target.operate(({ records }) => {
      for (let i = 0; i < burst; i++) records.put(`burst ${i}`, i).catch(() => undefined)
    })
    look()
    return heal
  }

  // Waits for the next build, however long that takes, and ends the leader's term then.
  #interrupt({ second, forMs }: Fault<ProductionFaultKind>): FaultEffect {
    if (this.#awaitsBuild) return 'nothing'
    this.#awaitsBuild = true
    const builds = new Builds()
    const look = (): void => {
      const { leader, scheduler, counts, trace } = this.#cluster
      if (this.#isOver) return
      if (leader === undefined || !builds.hasBegunOn(leader)) {
        scheduler.after(checkMs, look)
        return
      }
      this.#awaitsBuild = false
      counts.interruptedBuilds++
      trace.note('interrupted', leader.id)
      const how = pickOf(['kill', 'power', 'handback', 'handback'] as const, second) ?? 'kill'
      const end = how === 'handback' ? this.#handBack(leader) : this.#down(how, [leader])
      if (typeof end === 'function') scheduler.after(forMs, end)
    }
    look()
    return undefined
  }

  // Isolates a follower until the leader has truncated entries that it lacks. The time until then depends on the
  // settings, so this fault ignores its duration.
  #leaveBehind({ second }: Fault<ProductionFaultKind>): FaultEffect {
    const { network, scheduler, ids, nodes } = this.#cluster
    const target = pickOf(
      nodes.filter(({ store, isLeader }) => store !== undefined && !isLeader),
      second
    )
    if (target?.store === undefined || this.#rejoin !== undefined) return 'nothing'
    const { lastIndex } = target.store.raftStatus
    const links = split(ids, new Set([target.id]))
    network.cut(links)
    const heal = (): void => {
      this.#rejoin = undefined
      network.heal(links)
    }
    this.#rejoin = heal
    let leaderlessMs = 0
    const look = (): void => {
      if (this.#rejoin !== heal) return
      leaderlessMs = this.#cluster.leader === undefined ? leaderlessMs + truncationCheckMs : 0
      const firstIndex = this.#cluster.leader?.member?.log.firstIndex ?? 0
      // The others cannot elect a leader if one has a damaged table and the other lacks entries.
      if (leaderlessMs > leaderlessMsMax) heal()
      else if (firstIndex <= lastIndex + 1) scheduler.after(truncationCheckMs, look)
      else {
        heal()
        if ((second >>> 8) % 2 === 0) this.#cutPowerAtSwitch(target, lastIndex)
      }
    }
    look()
    return undefined
  }

  // Cuts the power as soon as a node has switched to tables beyond its old log, before a later sync can cover them.
  #cutPowerAtSwitch(target: ProductionNode, lastIndex: number): void {
    const { scheduler } = this.#cluster
    const { member, store } = target
    if (this.#isOver || member === undefined) return
    if (member.flushed.index > lastIndex) {
      this.#cluster.cutPower(target)
      scheduler.after(restartMs, () => this.#cluster.restart(target))
    } else scheduler.after(store?.isInstalling ? 1 : 2 * checkMs, () => this.#cutPowerAtSwitch(target, lastIndex))
  }

  #damage(target: ProductionNode, second: number): FaultEffect {
    this.#damaged ??= target
    this.#damaged.mayBeDamaged = true
    const { member, host } = this.#damaged
    const pinned = member?.pin()
    pinned?.unpin()
    const table = pickOf(pinned?.version.levels.flat() ?? [], second)
    if (member === undefined || table === undefined) return 'nothing'
    const path = member.pathOf(table)
    const bytes = Buffer.from(native.memoryDump(host.fs, path))
    const at = second % bytes.length
    bytes.writeUInt8(bytes.readUInt8(at) ^ 0xff, at)
    native.memoryOverwrite(host.fs, path, bytes)
    return undefined
  }

  #failDisk({ host }: ProductionNode, second: number, operations: number): FaultEffect {
    host.fail({ atCall: 1 + (second % 30), operations, forever: (second >>> 8) % 2 === 0 })
    return () => host.heal()
  }
}

/** A batch of a build has more writes. */
const batchWritesMin = 2_000
const systemSpace = 0
const defaultSpace = 1

/** Notices that a leader has stored the first batches of a collection, but not its head. */
class Builds {
  #sequence = 0
  #orphans = Number.POSITIVE_INFINITY

  /** Whether the node has begun a build since the last call. */
  hasBegunOn({ member }: ProductionNode): boolean {
    if (member === undefined || member.applied.sequence === this.#sequence) return false
    const sequence = this.#sequence
    const orphans = this.#orphans
    this.#sequence = member.applied.sequence
    this.#orphans = orphansIn(member.database)
    return this.#sequence >= sequence + batchWritesMin && this.#orphans > orphans
  }
}

function orphansIn(database: Database<Buffer, Buffer>): number {
  const source = database.source({ idOf: (id) => id, mode: 'blocking' })
  const store: Parameters<typeof orphanGcStep>[0] = {
    pageSubkeys: (range, limits) => source.page(systemSpace, range, limits),
    entryIn: (_, key, wantsValue) => source.get(defaultSpace, key, wantsValue),
    deleteSubkeys: () => {},
    delSubkey: () => {}
  }
  return orphanGcStep(store, allOwners.gte, 1_000).orphans
}
