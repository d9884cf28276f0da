// RemovalStore: the CollectionStore of a decision that only removes data, such as expired fields or evicted keys.

import { SliceCounter } from '../../base/slices.ts'
import type { Entry } from '../../base/source.ts'
import type { Workspace } from '../../engine/write/workspace/workspace.ts'
import { type CollectionStore, defaultThresholds } from '../structures/store.ts'
import { WorkspaceStore } from './workspace-store.ts'

interface Host {
  readonly workspace: Workspace
  readonly systemSpace: number
  readonly leadMs: number
}

const unneeded = (): never => {
  throw new TypeError('A removal creates nothing.')
}

export class RemovalStore extends WorkspaceStore implements CollectionStore {
  readonly workspace: Workspace
  readonly nowMs: number
  readonly leadMs: number
  readonly thresholds = defaultThresholds
  readonly random = unneeded
  readonly randomBytes = unneeded
  readonly flush = unneeded
  protected readonly systemSpace: number
  space = 0
  spaceName = ''
  readonly #counter: SliceCounter

  constructor({ workspace, systemSpace, leadMs }: Host, unitsMax: number) {
    super()
    this.#counter = new SliceCounter(unitsMax)
    this.workspace = workspace
    this.systemSpace = systemSpace
    this.nowMs = workspace.nowMs
    this.leadMs = leadMs
  }

  get isSliceOver(): boolean {
    return this.#counter.isSliceOver
  }

  spend(units: number): void {
    this.#counter.spend(units)
  }

  get(key: Uint8Array, wantsValue = true): Entry | undefined {
    return this.workspace.get(this.space, key, wantsValue)
  }

  putHead(key: Uint8Array, value: Uint8Array, expiresAt: number | undefined, flags: number): void {
    this.workspace.put(this.space, key, value, expiresAt, flags)
  }

  delHead(key: Uint8Array): void {
    this.workspace.del(this.space, key)
  }

  forget(): void {}

  protected countRead(bytes: number): void {
    this.spend(2 + (bytes >>> 10))
  }

  protected countWrite(bytes: number): void {
    this.spend(2 + (bytes >>> 10))
  }
}
