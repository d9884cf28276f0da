// DeclarationCopier: gives this shard the indexes that the owner of slot 0 has declared (store/shard-indexes.ts). The
// leader copies them when a member asks it to, when its record changes, and at an interval.
//
// A copy reads the latest declarations, and is stored in the term in which it began. A member makes one at a time. So
// older declarations never replace newer ones, and they need no versions.
//
// A restored owner of slot 0 first copies from another shard. Otherwise it would take all shards back to its backup.
import { type Clock, type Fields, noop } from '../../../../lib/internal/base.ts'
import { rangeOf } from '../../../base/topology/shards/map.ts'
import type { ShardLinks } from '../../../base/topology/shards/view.ts'
import { fetched, onSnapshot } from '../../../core/store/reading.ts'
import {
  changesTo,
  copyCallName,
  declarationsIn,
  declaringSlot,
  hasRestoredDeclarations,
  parseDeclarations,
  type SharedDeclaration
} from '../../../core/store/shard-indexes.ts'
import { ownershipIn } from '../../../core/store/shard-state.ts'
import type { DecisionView } from '../../../core/store/store.ts'
import type { ClusterMember } from '../../member/member.ts'

export interface CopierContext {
  readonly store: ClusterMember
  readonly links: Pick<ShardLinks, 'map' | 'calls'>
  readonly clock: Pick<Clock, 'after'>
}

const readCallName = 'indexes.read'
const copyEveryMs = 5_000

export class DeclarationCopier {
  readonly #context: CopierContext
  readonly #stopListening: () => void
  #last: Promise<unknown> = Promise.resolve()
  /** The copy that waits for the running one. */
  #next: Promise<void> | undefined
  #cancelTimer: (() => void) | undefined

  constructor(context: CopierContext) {
    const { store, links } = context
    this.#context = context
    links.calls.handle(readCallName, async () => ({ fields: await this.#read() }))
    links.calls.handle(copyCallName, async ({ fields: { database, rebuiltIndex } }) => {
      await this.#copySoon()
      if (typeof rebuiltIndex === 'string') await this.#repeatFailedBuild(Number(database), rebuiltIndex)
      return { fields: {} }
    })
    this.#stopListening = store.shard.onChange(() => this.#tick())
    this.#tick()
  }

  close(): void {
    this.#stopListening()
    this.#cancelTimer?.()
  }

  #tick(): void {
    const { store, clock } = this.#context
    this.#cancelTimer?.()
    if (store.shard.ownership?.isOutside !== false) return
    this.#cancelTimer = clock.after(copyEveryMs, () => this.#tick())
    // The health of the shards reports one that is unreachable, and a query reports any other cause.
    if (store.leadership.isReady) this.#copySoon().catch(noop)
  }

  #read(): Promise<Fields> {
    const { store } = this.#context
    const decide = ({ workspace }: DecisionView): Fields => {
      if (hasRestoredDeclarations(workspace)) return {}
      const isOwner = ownershipIn(workspace)?.serves(declaringSlot) === true
      return { isOwner, indexes: declarationsIn(store, workspace) }
    }
    return store.decide({ keys: [], decide })
  }

  /** A client restarts a failed build by repeating its declaration, which leaves nothing to copy. */
  #repeatFailedBuild(database: number, name: string): Promise<void> {
    const { store } = this.#context
    const decide = ({ workspace }: DecisionView): void => {
      if (ownershipIn(workspace)?.owns(declaringSlot) !== false) return
      const index = store.indexes.catalogIn(workspace).named(database, name)
      if (index?.progress?.failure !== undefined) store.indexes.declare(workspace, database, index.definition)
    }
    return store.decide({ keys: [], decide })
  }

  /** Resolves after a copy that begins after the call. */
  #copySoon(): Promise<void> {
    this.#next ??= this.#last.then(() => {
      this.#next = undefined
      return this.#copy()
    })
    this.#last = this.#next.catch(noop)
    return this.#next
  }

  async #listOfOwner(): Promise<readonly SharedDeclaration[]> {
    const { links } = this.#context
    const owner = rangeOf(links.map?.ranges ?? [], declaringSlot)
    if (owner === undefined) throw new Error(`Slot ${declaringSlot} has no owner.`)
    const { fields } = await links.calls.call(owner.shardId, readCallName, { fields: {} })
    if (fields['isOwner'] === true) return parseDeclarations(fields['indexes'])
    throw new Error(`Slot ${declaringSlot} is moving, or its shard is being restored.`)
  }

  /** Undefined if all shards with slots have been restored. */
  async #listOfAnyShard(): Promise<readonly SharedDeclaration[] | undefined> {
    const { links } = this.#context
    if (links.map === undefined) throw new Error('It does not know the other shards yet.')
    let failure: unknown
    for (const id of new Set(links.map.ranges.map(({ shardId }) => shardId))) {
      try {
        const { fields } = await links.calls.call(id, readCallName, { fields: {} })
        if (fields['indexes'] !== undefined) return parseDeclarations(fields['indexes'])
      } catch (error) {
        failure = error
      }
    }
    if (failure !== undefined) throw failure
    return undefined
  }

  async #copy(): Promise<void> {
    const { store } = this.#context
    const { term } = store.status()
    const isOwner = store.shard.ownership?.owns(declaringSlot) !== false
    const isRestored = () => onSnapshot(store.reads, (source) => fetched(source, () => hasRestoredDeclarations(source)))
    if (isOwner && !(await isRestored())) return
    const wanted = await (isOwner ? this.#listOfAnyShard() : this.#listOfOwner())
    const decide = ({ workspace }: DecisionView): number => {
      if (store.status().term !== term) throw new Error('Its leader has changed.')
      if (ownershipIn(workspace)?.owns(declaringSlot) !== isOwner) return 0
      if (isOwner && !hasRestoredDeclarations(workspace)) return 0
      const changes = changesTo(wanted ?? declarationsIn(store, workspace), store, workspace)
      changes.shift()?.()
      return changes.length
    }
    // A declaration includes the first step of its build, so each gets a decision of its own.
    for (let left = await store.decide({ keys: [], decide }); left > 0; left--) await store.decide({ keys: [], decide })
  }
}
