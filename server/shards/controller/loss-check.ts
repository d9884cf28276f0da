// LossCheck: finds out whether a member without a record has the address of a shard. That happens when all members of the
// shard start with empty directories, and their new group would serve every slot to the clients of the shard.
//
// It asks etcd at the start, and when a shard calls. A call proves little, because it cannot be authenticated without a
// map, and etcd may list a cluster that is gone. So the evidence that is needed depends on the group at the start:
//
//   without keys   etcd lists the address; or a shard calls, and etcd has never answered
//   with keys      etcd lists the address in a cluster that has a controller
import { mergeMaps } from '../../topology/shards/map.ts'
import { memberOf } from '../../topology/view.ts'
import { blameOf } from '../etcd/errors.ts'
import { Etcd, type EtcdEntry } from '../etcd/etcd.ts'
import { refusedRetryMs } from '../etcd/mirror.ts'
import { Rounds } from '../etcd/rounds.ts'
import type { ControlContext } from './context.ts'
import { clusterOfShardKey, controllerKey, ifGone, mapIn } from './layout.ts'

export interface LossContext extends Pick<ControlContext, 'store' | 'config' | 'clock'> {
  readonly hadKeys: boolean
  /** The member has to stop. */
  readonly onLoss: (message: string) => void
}

/** The other shards call once a second. It also outlasts the failover from a member of etcd that hangs. */
const startMsMax = 2_500
const retryMs = 1_000
const untilCalled = Number.POSITIVE_INFINITY

const lossMessage = (shard: string, otherwise: string): string =>
  `This member has the address of ${shard}, but its group does not have the data of that shard. Start the members with ` +
  `their former directories. If those are lost, delete the new ones and use "varve shards rejoin". ${otherwise}`

export class LossCheck {
  /** Resolves when the member may begin to serve. The check goes on after that. */
  readonly ready: Promise<void>
  readonly #context: LossContext
  readonly #etcd: Etcd
  readonly #rounds: Rounds
  #pass = (): void => {}
  #wasCalled = false
  #hasAnswered = false

  constructor(context: LossContext) {
    const { config, clock } = context
    this.#context = context
    this.#etcd = new Etcd(config.etcd, clock)
    this.#rounds = new Rounds(clock, () => this.#round())
    this.ready = new Promise((resolve) => {
      this.#pass = resolve
    })
    void this.ready.then(clock.after(startMsMax, this.#pass))
  }

  /** A node has dialled this member as a member of a shard. */
  called(): void {
    this.#rounds.wake(this.#wasCalled ? retryMs : 0)
    this.#wasCalled = true
  }

  close(): void {
    this.#rounds.close()
    this.#etcd.close()
    this.#pass()
  }

  async #round(): Promise<number> {
    const { store, hadKeys, onLoss } = this.#context
    let loss: string | undefined
    try {
      loss = this.#lossIn((await this.#etcd.list('')).entries)
      this.#hasAnswered = true
    } catch (error) {
      if (!hadKeys && !this.#hasAnswered) {
        if (!this.#wasCalled) return blameOf(error) === 'member' ? retryMs : refusedRetryMs
        loss = lossMessage('a shard that other shards call', 'If this is a new group, give it other addresses.')
      }
    }
    if (loss !== undefined) {
      // A follower may not have applied the record yet. The barrier fails if the other members have stopped first.
      await store.reads.barrier()?.catch(() => {})
      if (store.shard?.ownership === undefined) onLoss(loss)
    }
    this.#pass()
    return untilCalled
  }

  #lossIn(entries: readonly EtcdEntry[]): string | undefined {
    const { store, config, hadKeys } = this.#context
    const view = store.cluster
    if (view === undefined) return undefined
    const addresses = memberOf(view, view.ownId)?.peer ?? []
    for (const id of new Set(entries.flatMap(({ key }) => clusterOfShardKey(key) ?? []))) {
      if (hadKeys && !entries.some(({ key }) => key === controllerKey(id))) continue
      const listed = mapIn(id, entries)
      for (const { name, members } of mergeMaps(listed, listed).shards) {
        // etcd may still list a group that has stopped being a shard.
        if (members.some((member) => memberOf(view, member.id) !== undefined)) continue
        if (members.some(({ peer }) => peer.some((address) => addresses.includes(address))))
          return lossMessage(`the shard ${name}`, ifGone(config.etcd.prefix, id))
      }
    }
    return undefined
  }
}
