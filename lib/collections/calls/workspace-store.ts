// WorkspaceStore: the half of a CollectionStore that keeps subkeys in a workspace. The store of the library
// (store.ts) and that of commands (server/core/execute/collections.ts) add the access to heads, which differs between them.
import { KeyList } from '../../base/key-list.ts'
import type { Entries, Page, PageLimits, PageRange, Range } from '../../base/source.ts'
import type { Workspace } from '../../engine/write/workspace/workspace.ts'
import { isMemberKey } from '../structures/subkeys.ts'

export abstract class WorkspaceStore {
  abstract readonly workspace: Workspace
  protected abstract get systemSpace(): number

  /** Whether the host can store the runs of a workspace. */
  protected get takesRuns(): boolean {
    return true
  }

  /** @see CollectionStore.spend */
  abstract spend(units: number): void
  protected abstract countRead(bytes: number): void
  /** Counts the work of a write before it is made. It may throw to prevent the write. */
  protected abstract countWrite(bytes: number): void

  getSubkey(key: Uint8Array, wantsValue: boolean): Buffer | undefined {
    const value = this.workspace.get(this.systemSpace, key, wantsValue)?.value
    this.countRead(value?.length ?? 0)
    return value
  }

  getSubkeys(keys: readonly Uint8Array[]): Entries | undefined {
    this.spend(keys.length)
    return this.workspace.getMany(this.systemSpace, KeyList.of(keys), (index) => keys[index] as Uint8Array)
  }

  pageSubkeys(range: PageRange, limits: PageLimits): Page {
    const page = this.workspace.page(this.systemSpace, range, limits)
    // The bytes count too, because they bound the memory of a slice.
    let bytes = 0
    for (const entry of page.entries) bytes += entry[1].length
    this.spend(10 + page.entries.length + (bytes >>> 10))
    return page
  }

  putSubkey(key: Uint8Array, value: Uint8Array, flags: number): void {
    this.countWrite(key.length + value.length)
    if (isMemberKey(key) && this.takesRuns) this.workspace.writeMember(this.systemSpace, key, value, flags)
    else this.workspace.put(this.systemSpace, key, value, undefined, flags)
  }

  delSubkey(key: Uint8Array): void {
    this.countWrite(key.length)
    if (isMemberKey(key) && this.takesRuns) this.workspace.writeMember(this.systemSpace, key, undefined, 0)
    else this.workspace.del(this.systemSpace, key)
  }

  deleteSubkeys(range: Range): void {
    this.countWrite(0)
    this.workspace.deleteRange(this.systemSpace, range)
  }
}
