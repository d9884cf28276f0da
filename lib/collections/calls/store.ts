// LocalStore: the CollectionStore of one call of the library. Through it the structures read and write heads in the
// call's space, and subkeys in the system space. The writes stay in a workspace, which the caller stores. It also
// counts the work, so that a long operation knows when to yield.

import { noBytes } from '../../base/empty.ts'
import { keyHash } from '../../base/hash.ts'
import type { Entry, Steps } from '../../base/source.ts'
import type { Snapshot } from '../../engine/read/snapshot.ts'
import { checkedExpiry } from '../../engine/write/expiry.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import { type SourceOptions, StoredSource } from '../../engine/write/workspace/stored-source.ts'
import type { KeyAccess, Workspace } from '../../engine/write/workspace/workspace.ts'
import { type CollectionStore, defaultThresholds } from '../structures/store.ts'
import type { CollectionsContext } from './context.ts'
import { WorkspaceStore } from './workspace-store.ts'

/** The work of one slice of a call. It is shorter than the usual slice (base/slices.ts). */
const callSliceUnits = 300
const randomNumberBytes = 6

export class LocalStore extends WorkspaceStore implements CollectionStore {
  readonly thresholds = defaultThresholds
  readonly workspace: Workspace
  /** The work of the present slice. running.ts resets it at each yield. */
  units = 0
  readonly #context: CollectionsContext
  readonly #space: KnownSpace
  readonly #heads: KeyAccess
  #random = noBytes
  #randomAt = 0

  /** A transaction passes `heads`, because it keeps them with its other writes and not in the workspace. */
  constructor(context: CollectionsContext, space: KnownSpace, workspace: Workspace, heads: KeyAccess = workspace) {
    super()
    this.#context = context
    this.#space = space
    this.workspace = workspace
    this.#heads = heads
  }

  get spaceName(): string {
    return this.#space.name
  }

  get nowMs(): number {
    return this.workspace.nowMs
  }

  get isSliceOver(): boolean {
    return this.units >= callSliceUnits
  }

  checkedExpiry(expiresAtMs: number): number {
    return checkedExpiry(expiresAtMs, this.#context.time)
  }

  spend(units: number): void {
    this.units += units
  }

  random(): number {
    if (this.#randomAt === this.#random.length) {
      this.#random = Buffer.from(this.#context.environment.random(16 * randomNumberBytes))
      this.#randomAt = 0
    }
    this.#randomAt += randomNumberBytes
    return this.#random.readUIntLE(this.#randomAt - randomNumberBytes, randomNumberBytes) / 256 ** randomNumberBytes
  }

  randomBytes(count: number): Uint8Array {
    return this.#context.environment.random(count)
  }

  get(key: Uint8Array, wantsValue = true, isUse = wantsValue): Entry | undefined {
    this.units += 2
    if (isUse) this.#space.usage?.touch(keyHash(key, 0, key.length))
    return this.#heads.get(this.#space.id, key, wantsValue)
  }

  putHead(key: Uint8Array, value: Uint8Array, expiresAt: number | undefined, flags: number): void {
    this.#heads.put(this.#space.id, key, value, expiresAt, flags)
  }

  delHead(key: Uint8Array): void {
    this.#heads.del(this.#space.id, key)
  }

  /** A transaction keeps each write by its key (pending.ts). */
  protected override get takesRuns(): boolean {
    return this.#heads === this.workspace
  }

  protected get systemSpace(): number {
    return systemSpace
  }

  protected countRead(bytes: number): void {
    this.units += 2 + (bytes >>> 8)
  }

  protected countWrite(bytes: number): void {
    this.units += 1 + (bytes >>> 10)
  }

  forget(): void {
    this.workspace.forget()
  }

  /** Does nothing, because each call of the library is one atomic batch. */
  *flush(): Steps<void> {}
}

const idOf = (space: number): number => space

/**
 * The stored entries below a workspace: those of the snapshot, or else the latest. They stay readable while the
 * database closes, so that the calls from before `close` can finish.
 */
export const sourceOf = (
  context: CollectionsContext,
  snapshot?: Snapshot,
  mode?: SourceOptions['mode']
): StoredSource => new StoredSource(context, { idOf, snapshot, mode, outlastsClose: true })
