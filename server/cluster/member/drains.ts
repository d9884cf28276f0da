// Drains: lets one member at a time stop for maintenance.
//
// 1. A system record names the drained member and its incarnation (one start of its process), so a drain outlives a
//    change of the leader.
// 2. Only the leader writes the record, one request at a time, and only in the term in which it has read it.
// 3. The leader deletes the record once another incarnation of that member is healthy, or the member is removed.
//
// A member is *healthy* if it has room on its disk and can answer a linearizable read, which shows that it has caught up.

import { type Clock, fieldsOf } from '../../../lib/internal/base.ts'
import type { PeerCalls } from '../../base/peers/calls.ts'
import { noLeaderTexts } from '../../base/protocol/not-executed.ts'
import { ChangeRefused } from '../../base/topology/membership.ts'
import {
  type ClusterMember,
  type ClusterView,
  type DrainControl,
  leaderOf,
  memberOf
} from '../../base/topology/view.ts'
import { StoreError } from '../../core/store/store.ts'
import type { ClusterMember as MemberStore } from './member.ts'

export interface DrainsContext {
  readonly view: ClusterView
  readonly store: MemberStore
  readonly calls: PeerCalls
  readonly clock: Clock
  /** Differs after each start of this member. */
  readonly incarnation: string
}

interface Drain {
  readonly id: string
  /** The incarnation of the member when it was drained. */
  readonly run: string
}

const recordKey = 'drain'
const pollMs = 250

function drainIn(records: readonly (readonly [string, unknown])[] | undefined): Drain | undefined {
  const { id, run: incarnation } = fieldsOf(records?.find(([key]) => key === recordKey)?.[1])
  return typeof id === 'string' && typeof incarnation === 'string' ? { id, run: incarnation } : undefined
}

export class Drains implements DrainControl {
  readonly #context: DrainsContext
  #applied: Drain | undefined
  #isStale = true
  #changes: Promise<unknown> = Promise.resolve()
  #advice: Promise<string | undefined> | undefined
  /** Undefined once this is closed. */
  #cancelTimer: (() => void) | undefined

  constructor(context: DrainsContext) {
    const { view, store, calls, incarnation } = context
    this.#context = context
    store.records.onChange?.(() => {
      this.#isStale = true
    })
    calls.handle('run', () => ({ run: incarnation, obstacle: view.restartObstacle?.() }))
    calls.handle('healthy-run', async () => {
      if (store.isDamaged || store.database.health === 'stopped') throw new Error('The member cannot store writes.')
      await store.refresh()
      return { run: incarnation }
    })
    this.#poll()
  }

  get member(): ClusterMember | undefined {
    const drain = this.#appliedDrain()
    return drain && memberOf(this.#context.view, drain.id)
  }

  /** Concurrent calls share one round of messages, because /canstop needs no login. */
  obstacle(): Promise<string | undefined> {
    const { view } = this.#context
    if (leaderOf(view) === undefined) return Promise.resolve('This member knows no leader.')
    this.#advice ??= this.#committedDrain()
      .then((drain) => this.#obstacleFor(view.ownId, drain))
      .catch((error: Error) => error.message)
      .finally(() => {
        this.#advice = undefined
      })
    return this.#advice
  }

  drain(name: string): Promise<void> {
    return this.#change(async (drain) => {
      const { id } = this.#named(name)
      const [obstacle, incarnation] = await Promise.all([this.#obstacleFor(id, drain), this.#ask(id, 'run')])
      if (obstacle !== undefined) throw new ChangeRefused(obstacle)
      // Without the incarnation, the return of the same process would look like its restart.
      if (incarnation === undefined)
        throw new ChangeRefused(`Member ${name} does not answer. If it is down, just start it.`)
      return { id, run: incarnation }
    })
  }

  cancel(name: string): Promise<void> {
    return this.#change(async (drain) => (this.#named(name).id === drain?.id ? undefined : drain))
  }

  close(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }

  #named(name: string): ClusterMember {
    const { members } = this.#context.view
    const member = members.find((one) => one.name === name)
    if (member !== undefined) return member
    throw new ChangeRefused(`There is no member ${name}. The members are ${members.map((one) => one.name).join(', ')}.`)
  }

  #appliedDrain(): Drain | undefined {
    try {
      if (this.#isStale) this.#applied = drainIn(this.#context.store.records.listApplied?.(recordKey))
      this.#isStale = false
    } catch {
      // The tables are being replaced. The next call reads the record again.
    }
    return this.#applied
  }

  async #committedDrain(): Promise<Drain | undefined> {
    return drainIn(await this.#context.store.records.list(recordKey))
  }

  #change(decide: (drain: Drain | undefined) => Promise<Drain | undefined>): Promise<void> {
    const { view, store } = this.#context
    const changed = this.#changes.then(async () => {
      await store.leadership.whenReady()
      const { term } = view
      const before = await this.#committedDrain()
      const after = await decide(before)
      if (view.term !== term || !store.leadership.isReady) throw new StoreError('NO_LEADER', noLeaderTexts.changed)
      if (after !== before)
        await (after === undefined ? store.records.del(recordKey) : store.records.put(recordKey, after))
    })
    this.#changes = changed.catch(() => undefined)
    return changed
  }

  /** Resolves with the incarnation of a member, or with undefined if the call fails. */
  async #ask(id: string, call: 'run' | 'healthy-run'): Promise<string | undefined> {
    const answer = await this.#context.calls.call(Number(id), call).catch(() => undefined)
    return answer && String(answer['run'])
  }

  async #restartObstacleOf(id: string): Promise<string | undefined> {
    const { view, calls } = this.#context
    const answer = await calls.call(Number(id), 'run').catch(() => undefined)
    if (typeof answer?.['obstacle'] !== 'string') return undefined
    return `Member ${memberOf(view, id)?.name} may be unable to return after a restart. ${answer['obstacle']}`
  }

  async #hasEnded({ id, run: incarnation }: Drain): Promise<boolean> {
    return (
      memberOf(this.#context.view, id) === undefined ||
      ((await this.#ask(id, 'healthy-run')) ?? incarnation) !== incarnation
    )
  }

  async #obstacleFor(id: string, drain: Drain | undefined): Promise<string | undefined> {
    const { view } = this.#context
    if (drain !== undefined && drain.id !== id && !(await this.#hasEnded(drain))) {
      const name = memberOf(view, drain.id)?.name
      return `Member ${name} is drained. Wait until it has restarted and caught up, or run "varve cluster drain ${name} --cancel".`
    }
    const voters = view.members.filter(({ role }) => role !== 'learner')
    const others = voters.filter((voter) => voter.id !== id)
    if (2 * others.length <= voters.length)
      return 'A cluster of fewer than three voters needs all of them. Add a member first.'
    const [ownObstacle, incarnations] = await Promise.all([
      this.#restartObstacleOf(id),
      Promise.all(others.map((voter) => this.#ask(voter.id, 'healthy-run')))
    ])
    if (ownObstacle !== undefined) return ownObstacle
    const unhealthy = others.filter((_, i) => incarnations[i] === undefined).map(({ name }) => `member ${name}`)
    const healthy = others.length - unhealthy.length
    if (2 * healthy > voters.length) return undefined
    return `Only ${healthy} of ${voters.length} voters would be left, which is no majority. Wait for ${unhealthy.join(' and ')} to be online, up to date and able to store writes.`
  }

  #poll(): void {
    this.#cancelTimer = this.#context.clock.after(pollMs, async () => {
      // A step that fails is repeated, by this leader or the next one.
      await this.#advance().catch(() => undefined)
      if (this.#cancelTimer !== undefined) this.#poll()
    })
  }

  async #advance(): Promise<void> {
    const { view, store } = this.#context
    const drain = store.leadership.isReady ? this.#appliedDrain() : undefined
    if (drain === undefined) return
    if (await this.#hasEnded(drain))
      await this.#change(async (latest) => (latest?.id === drain.id && latest.run === drain.run ? undefined : latest))
    // Without a healthy successor, each attempt would only hold up the writes.
    else if (drain.id === view.ownId && (await this.obstacle()) === undefined) await view.transferLeadership()
  }
}
