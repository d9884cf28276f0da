// ShardFaults: executes the faults of a plan on a sharded cluster. Three of four faults are aimed: such a fault waits
// until a move reaches a certain step, and then hits the leader of its source or target, at once or a few milliseconds
// later.
import type { Fault } from '../plan.ts'
import { ProductionFaults } from '../production/faults.ts'
import type { ProductionNode } from '../production/node.ts'
import { pickOf } from '../random.ts'
import { type FaultEffect, Timetable } from '../timetable.ts'
import { type ShardedCluster, shardIdOf } from './cluster.ts'
import type { Controller } from './controller.ts'
import { type MoveStep, moveSteps } from './owners.ts'
import type { ShardFaultKind } from './plan.ts'

type ShardFault = Fault<ShardFaultKind>

const sides = ['source', 'target'] as const
type Side = (typeof sides)[number]

/** How often a kill or a power cut has hit the leader of each side after each step. */
export type Hits = Record<`${Side}At${MoveStep}`, number>

interface Aim {
  readonly fault: ShardFault
  readonly side: Side
  readonly step: MoveStep
}

const skewsMs = [300, -300, 300, -300, 1_200, -1_200, -60_000]
/** Longer than a client waits at a fence, and than the time limit of a call. */
const longCutMs = 4_000

export class ShardFaults {
  readonly hits = Object.fromEntries(moveSteps.flatMap((step) => sides.map((side) => [`${side}At${step}`, 0]))) as Hits
  readonly timetable: Timetable<ShardFaultKind, ProductionNode>
  readonly #cluster: ShardedCluster
  readonly #controller: Controller
  readonly #inGroups: ReadonlyMap<string, ProductionFaults>
  readonly #aims = new Set<Aim>()

  constructor(cluster: ShardedCluster, controller: Controller, plan: readonly ShardFault[]) {
    const { scheduler, trace, shardIds } = cluster
    this.#cluster = cluster
    this.#controller = controller
    this.#inGroups = new Map(shardIds.map((id) => [id, new ProductionFaults(cluster.group(id), [])]))
    this.timetable = new Timetable(plan, {
      scheduler,
      trace,
      targetOf: (fault) => this.#targetOf(fault),
      make: (fault, target) => this.#make(fault, target)
    })
    cluster.onStep = () => this.#fire()
  }

  /** Ends all faults and starts no new ones. */
  end(): void {
    this.timetable.end()
    this.#cluster.calls.endStorm()
    for (const faults of this.#inGroups.values()) faults.end()
  }

  /** An aimed fault has no target yet. */
  #targetOf(fault: ShardFault): ProductionNode | undefined {
    const { pick } = fault
    if (pick % 4 === 0) return pickOf(this.#cluster.nodes, pick >>> 2)
    this.#aims.add({ fault, side: pickOf(sides, pick >>> 2) as Side, step: pickOf(moveSteps, pick >>> 8) as MoveStep })
    return undefined
  }

  #fire(): void {
    const cluster = this.#cluster
    for (const aim of this.#aims) {
      const { fault, side, step } = aim
      const move = cluster.owners.running.find((running) => running.step === step)?.move
      const leader = move && cluster.group(move[`${side}Id`]).leader
      if (leader === undefined) continue
      this.#aims.delete(aim)
      const isLong = fault.kind === 'sever' && fault.second % 5 === 0
      const start = (): void => this.timetable.start(isLong ? { ...fault, forMs: longCutMs } : fault, leader)
      const delayMs = ((fault.pick >>> 3) % 32) - 12
      if (delayMs > 0) cluster.scheduler.after(delayMs, start)
      else start()
      return
    }
  }

  #make(fault: ShardFault, target: ProductionNode): FaultEffect {
    const { kind, second } = fault
    const shardId = shardIdOf(target.id)
    const faults = this.#inGroups.get(shardId) as ProductionFaults
    switch (kind) {
      case 'sever':
        return this.#sever(shardId, second % 3)
      case 'skew':
        return faults.setClocks(this.#cluster.group(shardId).nodes, pickOf(skewsMs, second) ?? 0)
      case 'replay':
        return void this.#cluster.calls.replay(second)
      case 'cancel':
        return void this.#controller.cancel(shardId)
      case 'repeat':
        return void this.#controller.repeat(second)
      case 'controller':
        return this.#controller.die()
      case 'oldDisk':
      case 'replacedDisk':
      case 'clone':
        return this.#cluster.disks === undefined ? 'nothing' : this.#cluster.disks.make(fault, shardId)
      default:
        if (target.isLeader && (kind === 'kill' || kind === 'power' || kind === 'powerAll')) this.#countHit(shardId)
        return faults.make({ ...fault, kind }, target)
    }
  }

  #sever(shardId: string, direction: number): FaultEffect {
    const { cuts } = this.#cluster.calls
    const cut = (from: string, to: string): boolean =>
      (from === shardId && direction !== 0) || (to === shardId && direction !== 1)
    cuts.add(cut)
    return () => cuts.delete(cut)
  }

  #countHit(shardId: string): void {
    for (const side of sides) {
      const running = this.#cluster.owners.running.find(({ move }) => move[`${side}Id`] === shardId)
      if (running !== undefined) this.hits[`${side}At${running.step}`]++
    }
  }
}
