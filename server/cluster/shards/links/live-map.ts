// LiveMap: the map in the memory of a member. It contains the applied record, and all that the member has learnt since.
// The leader saves it in the record, from which the followers get it.
import { createHash } from 'node:crypto'
import { mergeMaps, type Shard, type ShardMap, shardOf } from '../../../base/topology/shards/map.ts'
import { parseMap } from '../../../base/topology/shards/map-parser.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { leads } from '../../../base/topology/view.ts'
import type { LinksContext } from './context.ts'

/** The parser gives the fields one order, so equal maps have equal digests. */
const digestOf = (parsed: ShardMap): string => createHash('sha1').update(JSON.stringify(parsed)).digest('base64')

export class LiveMap {
  ownId: string | undefined
  map: ShardMap | undefined
  digest = ''
  /** Why this member must not act for its shard. The Guard sets it. */
  muted: string | undefined
  readonly #context: LinksContext
  readonly #listeners = new Set<() => void>()
  readonly #stop: () => void
  #recordedDigest = ''
  #isSaving = false
  /** The last generation of this shard that is known to have a successor. */
  #replaced = -1

  constructor(context: LinksContext) {
    this.#context = context
    this.#stop = context.state.onChange(() => this.#recordChanged())
    this.#recordChanged()
  }

  /** Undefined also if this shard was removed. */
  get own(): Shard | undefined {
    return this.shard(this.ownId)
  }

  get isReplaced(): boolean {
    return this.own !== undefined && this.own.stamp[0] <= this.#replaced
  }

  get others(): readonly Shard[] {
    return this.map?.shards.filter(({ id }) => id !== this.ownId) ?? []
  }

  shard(id: string | undefined): Shard | undefined {
    return this.map && shardOf(this.map, id)
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  learn(other: ShardMap): void {
    const { map, own } = this
    if (map?.id !== other.id) return
    // A later generation of this shard is another group, which has taken its place.
    const shards = other.shards.filter(({ id, stamp }) => id !== own?.id || stamp[0] <= own.stamp[0])
    if (own !== undefined && shards.length < other.shards.length) this.learnReplaced(own.stamp[0])
    this.#set(parseMap(mergeMaps(map, { ...other, shards })))
    this.save()
  }

  learnReplaced(generation: number): void {
    if (generation <= this.#replaced) return
    this.#replaced = generation
    for (const listener of [...this.#listeners]) listener()
  }

  /** Has to be called again after a while, because the write can fail. */
  save(): void {
    const { view, state, log } = this.#context
    const { map, ownId, digest } = this
    if (map === undefined || this.#isSaving || digest === this.#recordedDigest || !leads(view)) return
    if (this.muted !== undefined) return
    this.#isSaving = true
    const withMap = (record: ShardRecord | undefined): ShardRecord | undefined =>
      record !== undefined && record.shardId === ownId ? { ...record, map: mergeMaps(record.map, map) } : record
    void state
      .change(withMap)
      .catch((err: unknown) => log.debug({ err }, 'the map of the shards was not saved'))
      .then(() => {
        this.#isSaving = false
        if (this.digest !== digest) this.save()
      })
  }

  close(): void {
    this.#stop()
    this.#listeners.clear()
  }

  #recordChanged(): void {
    const { record } = this.#context.state
    const known = record?.shardId === this.ownId && record?.map.id === this.map?.id ? this.map : undefined
    let recorded: ShardMap | undefined
    try {
      recorded = record && parseMap(mergeMaps(record.map, { ...record.map, ranges: record.owned }))
    } catch (err) {
      this.#context.log.error({ err }, 'the record of this shard has an invalid map')
      return
    }
    this.ownId = record?.shardId
    if (known === undefined) this.#replaced = -1
    this.#recordedDigest = recorded === undefined ? '' : digestOf(recorded)
    this.#set(known && recorded ? mergeMaps(known, recorded) : recorded)
  }

  #set(map: ShardMap | undefined): void {
    const digest = map === undefined ? '' : digestOf(map)
    if (digest === this.digest) return
    this.map = map
    this.digest = digest
    for (const listener of [...this.#listeners]) listener()
  }
}
