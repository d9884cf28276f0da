// LiveReader: the open mode of a read-only database that holds no lock. A refresh replaces its state by the one that
// the writer has reached.

import native from '#native'
import { noop } from '../../base/empty.ts'
import { asRewritten, VarveError } from '../../base/errors.ts'
import { History } from '../../changes/history.ts'
import { LocalSource } from '../../changes/source.ts'
import { Components } from '../../components/components.ts'
import { localMode } from '../../components/local-mode.ts'
import { createEngine } from '../../components/memory-budget.ts'
import type { OpenMode } from '../../components/open-mode.ts'
import { enter, type Role, unlocked } from '../../components/recovery.ts'
import { identityName } from '../../disk/files.ts'
import { Disk } from '../../disk/fs.ts'
import { checkIdentity } from '../../disk/identity.ts'
import { applyKey } from '../../disk/key-files.ts'
import { KeptView } from '../../engine/read/kept-view.ts'
import { ManifestTail } from '../../engine/tree/manifest-tail.ts'
import { IndexedSpace } from '../../indexes/local/indexed-space.ts'
import type { Environment, Settings } from '../../options/options.ts'
import { type LiveContext, LiveRecovery, type LiveState } from './live-recovery.ts'
import { LogPoller } from './log-poller.ts'

/** Resolves to undefined for the directory of a cluster member, which only an inspector reads without its lock. */
export async function openLiveReader(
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
    if (settings.encryptionKey !== undefined) await applyKey(disk, directory, settings.encryptionKey)
    if ((await disk.list(directory)).includes(identityName)) await checkIdentity(disk, directory)
    const state = await new LiveRecovery(context).run()
    if (state === 'member') return undefined
    adoptLog(engine, state)
    const recovered = unlocked({ ...state, disk, engine })
    components = new Components(directory, settings, environment, recovered, (own) => new LiveReader(own, context).mode)
    return components
  } finally {
    if (components === undefined) {
      native.release(engine)
      disk.release()
    }
  }
}

class LiveReader {
  readonly mode: OpenMode
  readonly #components: Components
  readonly #context: LiveContext
  #last: Promise<void> = Promise.resolve()
  /** The refresh that has not begun yet. All calls until then share it. */
  #next: Promise<void> | undefined

  constructor(components: Components, context: LiveContext) {
    this.#components = components
    this.#context = context
    const local = localMode(components)
    const refresh = (): Promise<void> => this.#queueRefresh()
    const history = (): History => new History(components, asOverwritten)
    const changeSource = (): LocalSource => {
      const poller = new LogPoller(components.history, refresh, components.environment.outlastsProcess === true)
      return new LocalSource(components.history, () => poller.wait())
    }
    this.mode = { ...local, factories: { ...local.factories, history, changeSource }, refresh, close: () => this.#last }
  }

  #queueRefresh(): Promise<void> {
    this.#next ??= this.#last.then(() => {
      this.#next = undefined
      return this.#refresh()
    })
    this.#last = this.#next.catch(noop)
    return this.#next
  }

  async #refresh(): Promise<void> {
    const { engine, directory, tree, time, log, spaces } = this.#components
    this.#components.checkOpen()
    const tables = tree.openFiles().map((file) => [file, tree.table(file.number)] as const)
    const state = await new LiveRecovery(this.#context, tables).run().catch((error: unknown) => {
      throw asRewritten(error, directory)
    })
    if (state === 'member') {
      const text = `${directory} has become the directory of a cluster member. Read it through the server.`
      throw new VarveError('VARVE_MEMBER', text, { file: directory })
    }
    this.#keepForReaders()
    adoptLog(engine, state)
    tree.follow(state.version, state.tables, [], state.memtable)
    time.reach(log.state().timeMs)
    time.resume(state.version.timeAnchor)
    spaces.follow()
    IndexedSpace.follow(this.#components)
  }

  // The writer knows nothing of the snapshots of this process, so its new tables may lack the entries that they see.
  #keepForReaders(): void {
    const { disk, engine } = this.#context
    const own = native.createEngine(disk.executor, disk.fs, 0)
    native.adoptWal(own, engine)
    this.#components.tree.showTo(own)
    const view = new KeptView(own, noop)
    for (const pinned of this.#components.pins.live()) pinned.keep(view)
    view.endIfFree()
  }
}

// The replay has verified every record. So one that is invalid later was overwritten by the writer.
function asOverwritten(cause: unknown): unknown {
  if (!(cause instanceof VarveError && cause.code === 'VARVE_CORRUPTION')) return cause
  const text =
    'The writer has reused a part of the log. Call refresh(), and start the feed again. A writer with historyBytes keeps more.'
  return new VarveError('VARVE_HISTORY_GONE', text, { cause })
}

function adoptLog(engine: native.Engine, { replayed }: LiveState): void {
  native.adoptWal(engine, replayed)
  native.release(replayed)
}
