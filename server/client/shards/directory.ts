// Directory: the client's map of the shards, and a ServerGroup for each shard that it has used. It asks for the map
// after a redirect, after a failed connection, and at intervals, so that an idle client outlasts the shards that it
// knew.

import { type Backoff, backoffMs, sleep, WakeSignal } from '../../../lib/internal/base.ts'
import { redirectIn } from '../../base/protocol/not-executed.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { encodeRequest } from '../../base/protocol/resp-requests.ts'
import { hasTls, type Shard, type ShardMap, shardOf } from '../../base/topology/shards/map.ts'
import { parseMap } from '../../base/topology/shards/map-parser.ts'
import { leaderFirst, RouteTable } from '../../base/topology/shards/route-table.ts'
import { slotCount } from '../../base/topology/slots.ts'
import type { CallOptions } from '../call.ts'
import { type Target, targetOf, unshardedId } from '../endpoints.ts'
import { ClientError } from '../errors.ts'
import { ServerGroup } from '../group.ts'
import type { Settings } from '../options.ts'
import { Pool } from '../pool.ts'
import { noSlot } from './keys.ts'

const pollMs = 10_000
const askAgainMs = 50
const backoff: Backoff = { firstMs: 10, mostMs: 500 }
const mapRequest = encodeRequest(['VARVE.SHARDS', 'MAP'])

/** Stands for a cluster whose last shard has become an ordinary cluster again. */
const unshardedMap: ShardMap = {
  id: unshardedId,
  shards: [{ id: unshardedId, name: 'cluster', members: [], leaderId: undefined, stamp: [0, 0, 0] }],
  removedIds: [],
  ranges: [{ first: 0, last: slotCount - 1, shardId: unshardedId, epoch: 0 }]
}

const addressOf = ({ host, port, socket }: Target): string => socket ?? `${host}:${port}`

const mapIn = (reply: ReplyValue): ShardMap => (reply === null ? unshardedMap : parseMap(JSON.parse(String(reply)).map))

export class Directory {
  /** Why the latest request for the map has failed. */
  lastError: Error | undefined
  readonly #settings: Settings
  readonly #groups = new Map<string, ServerGroup>()
  readonly #wakeSignal = new WakeSignal()
  /** The addresses that are being asked, or have just been. */
  readonly #asked = new Set<string>()
  /** The addresses that have failed to give this cluster's map since any other gave it. */
  readonly #failed = new Set<string>()
  readonly #closed = new AbortController()
  #routes: RouteTable | undefined
  #seeds: readonly Target[]
  #homeId: string
  #nextCandidate = 0
  #nextAskMs = 0
  #isClosing = false
  #stopPolling: (() => void) | undefined

  constructor(settings: Settings, homeId: string, first: Target) {
    this.#settings = { ...settings, onShard: undefined }
    this.#homeId = homeId
    this.#seeds = [first, ...settings.targets]
    this.#poll()
  }

  get map(): ShardMap | undefined {
    return this.#routes?.map
  }

  get openConnections(): number {
    return [...this.#groups.values()].reduce((sum, group) => sum + group.openConnections, 0)
  }

  get shardIds(): string[] {
    return this.map?.shards.map(({ id }) => id) ?? []
  }

  shardName(id: string): string {
    return (this.map && shardOf(this.map, id)?.name) ?? id
  }

  /** Names the shard in an error. */
  explained(id: string, cause: ClientError): ClientError {
    const { code, message, reply } = cause
    return new ClientError(code, `Shard ${this.shardName(id)}: ${message}`, { cause, ...(reply && { reply }) })
  }

  /** Requests without a slot go to the shard that the client has connected to, for as long as that can be reached. */
  ownerOf(slot: number): ServerGroup | undefined {
    if (slot !== noSlot) return this.groupOf(this.#routes?.ownerOf(slot))
    const ids = this.shardIds
    const isUsable = (id: string): boolean => ids.includes(id) && this.#groups.get(id)?.leader.isDown !== true
    this.#homeId = [this.#homeId, ...ids].find(isUsable) ?? ids[0] ?? this.#homeId
    return this.groupOf(this.#homeId)
  }

  groupOf(id: string | undefined): ServerGroup | undefined {
    if (id === undefined) return undefined
    let group = this.#groups.get(id)
    if (group !== undefined || this.#closed.signal.aborted) return group
    const settings = this.settingsOf(id)
    if (settings === undefined) return undefined
    group = new ServerGroup(settings, Pool.inBackground(settings))
    this.#groups.set(id, group)
    return group
  }

  /** The settings for connections to a shard; undefined if none of its addresses is known. */
  settingsOf(id: string): Settings | undefined {
    const shard = (): Shard | undefined => this.map && shardOf(this.map, id)
    const targets = (): readonly Target[] => (id === unshardedId ? this.#seeds : this.#targetsOf(shard()))
    if (shard() === undefined || targets().length === 0) return undefined
    const has = (target: Target): boolean =>
      shard()?.members.some(
        ({ host, port, clusterPort }) => host === target.host && (port === target.port || clusterPort === target.port)
      ) === true
    return { ...this.#settings, targets: targets(), shard: { id, targets, has, onFailure: () => this.#onFailure(id) } }
  }

  /** Asks for the map, and resolves when it has changed, or after a pause that grows with `tries`. */
  changed(tries: number, refusal?: ClientError): Promise<unknown> {
    const address = refusal && redirectIn(refusal.reply, refusal.message)?.address
    const named =
      address === undefined ? undefined : targetOf(address, this.#tlsFor(this.map?.shards.some(hasTls) !== false))
    if (named !== undefined) void this.#ask(named)
    this.#askNext()
    return sleep(this.#settings.environment, backoffMs(tries + 1, backoff), this.#wakeSignal)
  }

  /** Resolves when any shard has told its present map. */
  async refresh(options: CallOptions): Promise<void> {
    const asked = this.shardIds.flatMap((id) => this.groupOf(id)?.leader.submit(mapRequest, true, options) ?? [])
    await Promise.any(asked.map(async (reply) => this.#learn(mapIn(await reply), (id) => id === unshardedId))).catch(
      ({ errors }) => {
        throw errors[0] ?? new ClientError('UNREACHABLE', 'The address of no shard is known.')
      }
    )
  }

  /** Ends the waits, and from then on the calls of each shard that cannot be reached. */
  beginClosing(): void {
    this.#isClosing = true
    this.#stopPolling?.()
    for (const group of this.#groups.values()) if (group.leader.isDown) void group.close()
  }

  endWaits(): void {
    for (const group of this.#groups.values()) void group.waits.close()
  }

  async close(): Promise<void> {
    this.#closed.abort()
    this.#stopPolling?.()
    this.#wakeSignal.wake()
    await Promise.all([...this.#groups.values()].map((group) => group.close()))
  }

  #poll(): void {
    this.#askNext()
    this.#stopPolling = this.#settings.environment.after(pollMs, () => this.#poll())
  }

  #onFailure(id: string): void {
    const group = this.#groups.get(id)
    if (!this.#isClosing) this.#askNext()
    else if (group?.leader.isDown) void group.close()
  }

  /** The leader comes first. */
  #targetsOf(shard: Shard | undefined): Target[] {
    return leaderFirst(shard).map(({ host, port, tls }) => ({ host, port, tls: this.#tlsFor(tls) }))
  }

  /** Only a client of a Unix socket may not have chosen whether to use TLS. */
  #tlsFor(isOffered: boolean): Target['tls'] {
    const { targets, shardTls } = this.#settings
    const [given] = targets
    return given?.socket === undefined ? given?.tls : (shardTls ?? (isOffered ? {} : undefined))
  }

  #candidates(): Target[] {
    return [...this.#seeds, ...(this.map?.shards.flatMap((shard) => this.#targetsOf(shard)) ?? [])]
  }

  #askNext(): void {
    const nowMs = this.#settings.environment.monotonicMs()
    if (nowMs < this.#nextAskMs) return
    this.#nextAskMs = nowMs + askAgainMs
    void this.#askRoundRobin()
  }

  async #askRoundRobin(): Promise<void> {
    const candidates = this.#candidates()
    for (const _ of candidates)
      if (await this.#ask(candidates[this.#nextCandidate++ % candidates.length] as Target)) return
  }

  /** It uses a connection of its own, because those of a shard may wait for a move. Returns false if the server fails. */
  async #ask(target: Target): Promise<boolean> {
    const address = addressOf(target)
    const { signal } = this.#closed
    if (this.#asked.has(address) || signal.aborted) return true
    const { connectTimeoutMs, environment } = this.#settings
    this.#asked.add(address)
    let pool: Pool | undefined
    try {
      pool = await Pool.open({ ...this.#settings, targets: [target], poolSize: 1, database: 0 }, signal)
      const map = mapIn(await pool.submit(mapRequest, true, { timeoutMs: connectTimeoutMs }))
      this.#failed.add(address)
      return this.#learn(map, () => this.#isSuccessor(target))
    } catch (error) {
      this.#failed.add(address)
      this.lastError = error as Error
      return false
    } finally {
      void pool?.close()
      environment.after(askAgainMs, () => this.#asked.delete(address))
    }
  }

  /**
   * Whether a server of another cluster takes the place of the known one, as after a restore or the removal of the last shard.
   * The address of a removed shard may be used for anything, so no member of the known cluster may be left.
   */
  #isSuccessor(target: Target): boolean {
    const isGiven = this.#seeds.some((seed) => addressOf(seed) === addressOf(target))
    if (this.map?.id === unshardedId) return isGiven
    const members = this.#candidates().slice(this.#seeds.length)
    if (!members.every((member) => this.#failed.has(addressOf(member)))) return false
    if (this.map?.shards.length !== 1 || !members.some((member) => addressOf(member) === addressOf(target)))
      return isGiven
    this.#seeds = members
    return true
  }

  #learn(told: ShardMap, mayReplace: (knownId: string) => boolean): boolean {
    const known = this.map
    if (known !== undefined && known.id !== told.id && !mayReplace(known.id)) return false
    if (!this.#routes?.learn(told)) this.#routes = new RouteTable(told)
    const { map } = this.#routes
    this.#failed.clear()
    this.lastError = undefined
    if (JSON.stringify(map) === JSON.stringify(known)) return true
    for (const [id, group] of this.#groups) {
      if (shardOf(map, id) === undefined) {
        this.#groups.delete(id)
        void group.close()
      } else if (group.leader.isDown) group.leader.withdraw()
    }
    this.#wakeSignal.wake()
    return true
  }
}
