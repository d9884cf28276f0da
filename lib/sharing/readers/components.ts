// FollowingComponents: the components of a read-only database that holds no lock. `refresh` replaces its state by the one that the
// writer has reached.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { VarveError } from '../../base/errors.ts'
import { History, type LogRecord } from '../../changes/history.ts'
import type { ChangeSource } from '../../changes/source.ts'
import { Components } from '../../components/components.ts'
import { createEngine } from '../../components/memory-budget.ts'
import { enter, type Role } from '../../components/recovery.ts'
import { identityName } from '../../disk/files.ts'
import { Disk } from '../../disk/fs.ts'
import { checkIdentity } from '../../disk/identity.ts'
import { KeptView } from '../../engine/read/kept-view.ts'
import { LsmTree } from '../../engine/tree/lsm-tree.ts'
import { ManifestTail } from '../../engine/tree/manifest-tail.ts'
import { MemtableSize } from '../../engine/tree/memtable-size.ts'
import { IndexedSpace } from '../../indexes/indexed-space.ts'
import type { Environment, Settings } from '../../options/options.ts'
import { FollowedSource } from './followed-source.ts'
import { type LiveContext, LiveRecovery, type LiveState, unlocked } from './live-recovery.ts'

// The replay has verified every record. So one that is invalid later was overwritten by the writer.
class FollowedHistory extends History {
  override read(index: number, bytesMax: number): LogRecord[] {
    try {
      return super.read(index, bytesMax)
    } catch (cause) {
      if (!(cause instanceof VarveError && cause.code === 'VARVE_CORRUPTION')) throw cause
      const text =
        'The writer has reused a part of the log. Call refresh(), and start the feed again. A writer with historyBytes keeps more.'
      throw new VarveError('VARVE_HISTORY_GONE', text, { cause })
    }
  }
}

export class FollowingComponents extends Components {
  declare tree: LsmTree
  readonly #context: LiveContext
  #last: Promise<void> = Promise.resolve()
  /** The refresh that has not begun yet. All calls until then share it. */
  #next: Promise<void> | undefined

  /** Resolves to undefined for the directory of a cluster member, which only an inspector reads without its lock. */
  static async open(
    directory: string,
    settings: Settings,
    environment: Environment,
    role: Role
  ): Promise<Components | undefined> {
    const disk = await enter(new Disk(environment.fs, environment.executor), directory, settings)
    const engine = createEngine(disk, settings)
    const context = {
      disk,
      directory,
      settings,
      engine,
      manifests: new ManifestTail(),
      followsMember: role === 'inspector'
    }
    let components: Components | undefined
    try {
      if ((await disk.list(directory)).includes(identityName)) await checkIdentity(disk, directory)
      const state = await new LiveRecovery(context).run()
      if (state !== 'member') components = new FollowingComponents(context, environment, state)
      return components
    } finally {
      if (components === undefined) for (const handle of [engine, disk.fs]) native.release(handle)
    }
  }

  private constructor(context: LiveContext, environment: Environment, state: LiveState) {
    const { disk, directory, settings, engine } = context
    adoptLog(engine, state)
    super(directory, settings, environment, unlocked({ ...state, disk, engine }))
    this.#context = context
    this.endSharing = () => this.#last
  }

  protected override makeHistory(): History {
    return new FollowedHistory(this)
  }

  protected override changeSource(): ChangeSource {
    return new FollowedSource(this.history, () => this.refresh())
  }

  refresh(): Promise<void> {
    this.#next ??= this.#last.then(() => {
      this.#next = undefined
      return this.#refresh()
    })
    this.#last = this.#next.catch(noop)
    return this.#next
  }

  async #refresh(): Promise<void> {
    const { engine, directory, settings, tree, cacheSize } = this
    this.checkOpen()
    const tables = tree.openFiles().map((file) => [file, tree.table(file.number)] as const)
    const state = await new LiveRecovery(this.#context, tables).run()
    if (state === 'member') {
      const text = `${directory} has become the directory of a cluster member. Read it through the server.`
      throw new VarveError('VARVE_MEMBER', text, { file: directory })
    }
    this.#keepForReaders()
    adoptLog(engine, state)
    const memtableSize = new MemtableSize(settings, () => undefined)
    this.tree = new LsmTree(
      { ...settings, engine, directory, cacheSize, memtableSize },
      state.version,
      state.tables,
      state.memtable
    )
    native.release(tree.memtable)
    for (const [{ number }, table] of tables) if (state.tables.get(number) !== table) native.release(table.handle)
    this.time.reach(this.log.state().timeMs)
    this.spaces.follow()
    IndexedSpace.follow(this)
  }

  // The writer knows nothing of the snapshots of this process, so its new tables may lack the entries that they see.
  #keepForReaders(): void {
    const { disk, engine } = this.#context
    const own = native.createEngine(disk.executor, disk.fs, 0)
    native.adoptWal(own, engine)
    this.tree.showTo(own)
    const view = new KeptView(own, noop)
    for (const pinned of this.pins.live()) pinned.keep(view)
    view.endIfFree()
  }
}

function adoptLog(engine: native.Engine, { replayed }: LiveState): void {
  native.adoptWal(engine, replayed)
  native.release(replayed)
}
