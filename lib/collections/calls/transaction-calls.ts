// TransactionCalls: runs the calls of collections within one attempt of a transaction, in the order in which they were
// made. A call runs at once if it can. One that is long or needs the disk runs in slices, and later calls queue behind
// it. `increment`, `touch` and `persist` also read before they write, so they take their place in the same order.
//
// The writes are kept in two places until the commit. Heads join the transaction's pending writes, so that its `get`,
// `put` and `del` see them. Subkeys stay in a workspace until `close`. Only heads are checked for conflicts, which
// is enough because each change of a collection rewrites its head.
import { noop } from '../../base/empty.ts'
import { textOf } from '../../base/key-text.ts'
import { CacheMiss, type Entry } from '../../base/source.ts'
import { never } from '../../engine/write/expiry.ts'
import type { KnownSpace } from '../../engine/write/spaces/spaces.ts'
import type { TransactionAttempt } from '../../engine/write/transactions/attempt.ts'
import {
  entryOfPending,
  type FrozenWrites,
  type KeyState,
  type Pending
} from '../../engine/write/transactions/pending.ts'
import type { StoredSource } from '../../engine/write/workspace/stored-source.ts'
import { type KeyAccess, Workspace } from '../../engine/write/workspace/workspace.ts'
import type { CollectionRequest, Cursor } from '../api/backend.ts'
import type { CollectionsContext } from './context.ts'
import { cursorOn, type Frozen } from './cursor.ts'
import { begin } from './operations.ts'
import { runAtOnce, runInSlices, slicesAtOnceMax, tooLong } from './running.ts'
import { LocalStore, sourceOf } from './store.ts'

/** Derives a result, and perhaps a new entry, from the entry of a key. */
export type Update<Result> = (entry: Entry | undefined) => {
  readonly result: Result
  readonly put?: { readonly value: string | Uint8Array; readonly expiresAtMs: number; readonly flags: number }
}

const ofAttempts = new WeakMap<TransactionAttempt, TransactionCalls>()
const sliceWrites = 256

export class TransactionCalls {
  readonly #context: CollectionsContext
  readonly #attempt: TransactionAttempt
  readonly #source: StoredSource
  /**
   * The written subkeys, as a stack of workspaces. Each reads through those below it, and only the last changes.
   */
  readonly #layers: Workspace[]
  /** The open iterations that read the last layer. */
  #readers = new Set<unknown>()
  /** Resolves when the queued calls have ended; undefined if there are none. */
  #last: Promise<unknown> | undefined

  static of(context: CollectionsContext, attempt: TransactionAttempt): TransactionCalls {
    const calls = ofAttempts.get(attempt) ?? new TransactionCalls(context, attempt)
    ofAttempts.set(attempt, calls)
    return calls
  }

  private constructor(context: CollectionsContext, attempt: TransactionAttempt) {
    this.#context = context
    this.#attempt = attempt
    this.#source = sourceOf(context, attempt.snapshot)
    this.#layers = [new Workspace(this.#source)]
    attempt.track(this)
  }

  run(space: KnownSpace, request: CollectionRequest, isWrite: boolean): Promise<unknown> {
    return this.#run(space, request.keys, isWrite, Array.isArray(request.items), (store) => begin(store, request))
  }

  update<Result>(space: KnownSpace, key: Uint8Array, update: Update<Result>): Promise<Result> {
    return this.#run(space, [key], false, true, (store) => {
      const { result, put } = update(store.get(key))
      if (put !== undefined) store.putHead(key, Buffer.from(put.value), put.expiresAtMs, put.flags)
      return result
    }) as Promise<Result>
  }

  #run(
    space: KnownSpace,
    keys: readonly Uint8Array[],
    writesSubkeys: boolean,
    mayRunAtOnce: boolean,
    operation: (store: LocalStore) => unknown
  ): Promise<unknown> {
    const { turn } = this.#context
    const states = this.#statesOf(space, keys)
    // Each try gets a new store. `keep` passes its heads to the transaction, so a try that fails leaves none behind.
    const attempt = (): [LocalStore, (answer: unknown) => unknown] => {
      const heads = this.#headsOf(states)
      const keep = (answer: unknown): unknown => {
        for (const [text, write] of heads.written)
          this.#attempt.pendingOf(space).setState(text, states.get(text) as KeyState, write)
        return answer
      }
      return [new LocalStore(this.#context, space, this.#top(writesSubkeys), heads), keep]
    }
    if (this.#last === undefined && mayRunAtOnce) {
      const [store, keep] = attempt()
      const answer = runAtOnce(store, () => operation(store), slicesAtOnceMax)
      if (answer !== tooLong && !(answer instanceof CacheMiss)) return turn.answer(keep(answer), 4 + store.units)
    }
    return this.#queue(states, async () => {
      const [store, keep] = attempt()
      return keep(await runInSlices(store, turn, () => operation(store)))
    })
  }

  /** The cursor shows the collection with the transaction's earlier writes, and without its later ones. */
  iterate(space: KnownSpace, request: CollectionRequest): Cursor {
    const states = this.#statesOf(space, request.keys)
    const freeze = async (): Promise<Frozen> => {
      const copies = new Map([...states].map(([text, state]) => [text, { ...state }]))
      const store = new LocalStore(this.#context, space, this.#top(false), this.#headsOf(copies))
      const readers = this.#readers.add(store)
      return { store, check: () => this.#attempt.check(), close: () => readers.delete(store) }
    }
    return cursorOn(this.#last === undefined ? freeze() : this.#queue(states, freeze), request, this.#context.turn)
  }

  /** For a query: the transaction's earlier writes to a space, also those of queued calls, without its later ones. */
  freeze(space: KnownSpace): Promise<FrozenWrites> {
    const pending = this.#attempt.pendingOf(space).copy()
    const states = this.#attempt.pendingOf(space).busyStates()
    const freeze = async (): Promise<FrozenWrites> => {
      for (const [text, { write }] of states) if (write !== undefined) pending.set(text, write)
      const readers = this.#readers.add(pending)
      return { pending, subkeys: this.#top(false), release: () => readers.delete(pending) }
    }
    return this.#last === undefined ? freeze() : this.#queue(states, freeze)
  }

  /**
   * The attempt calls this at its end. It waits for the queued calls, and adds the subkeys to the pending writes.
   */
  async close(): Promise<void> {
    await this.#last
    const { spaces, turn } = this.#context
    for (const layer of this.#layers) {
      const { length } = layer.writes
      for (let start = 0; start < length; start += sliceWrites) {
        const pending = this.#attempt.pendingOf(spaces.system)
        for (const write of layer.logged(start, Math.min(length, start + sliceWrites), length)) pending.append(write)
        await turn.spend(sliceWrites)
      }
    }
  }

  /**
   * Runs `work` after the queued calls. Its keys are marked as busy meanwhile, so the transaction's reads of them wait.
   */
  #queue<Answer>(states: ReadonlyMap<string, KeyState>, work: () => Promise<Answer>): Promise<Answer> {
    const answer = (this.#last ?? Promise.resolve()).then(work)
    const last: Promise<void> = answer.then(noop, noop).then(() => {
      if (this.#last === last) this.#last = undefined
      for (const state of states.values()) if (state.busy === last) state.busy = undefined
    })
    this.#last = last
    for (const state of states.values()) state.busy = last
    return last.then(() => answer)
  }

  /** The workspace for a call. A write starts a new layer if an iteration reads the last one, which must not change. */
  #top(isWrite: boolean): Workspace {
    if (isWrite && this.#readers.size > 0) {
      this.#layers.push(new Workspace(this.#layers.at(-1) as Workspace))
      this.#readers = new Set()
    }
    return this.#layers.at(-1) as Workspace
  }

  /**
   * The pending state of each key at the time of the call. A later `put` or `del` gives the key a new state, so a
   * queued call neither sees nor overwrites that write.
   */
  #statesOf(space: KnownSpace, keys: readonly Uint8Array[]): Map<string, KeyState> {
    const pending = this.#attempt.pendingOf(space)
    return new Map(keys.map(textOf).map((text) => [text, pending.stateOf(text)]))
  }

  /**
   * Reads a head from the pending writes, or else from the snapshot, and then notes it for the check of conflicts.
   * Written heads are collected in `written`.
   */
  #headsOf(states: ReadonlyMap<string, KeyState>): KeyAccess & { readonly written: Map<string, Pending> } {
    const { readSet, timeMs } = this.#attempt
    const written = new Map<string, Pending>()
    return {
      written,
      get: (space, key, wantsValue = true) => {
        const text = textOf(key)
        const own = states.get(text)?.write
        if (own !== undefined) return entryOfPending(own, timeMs)
        const entry = this.#source.get(space, key, wantsValue)
        readSet.noteKey(space, text, key, entry?.sequence, entry?.expiresAt !== undefined)
        return entry
      },
      put: (_, key, value, expiresAtMs = never, flags = 0) =>
        written.set(textOf(key), { type: 'put', value, expiresAtMs, flags }),
      del: (_, key) => written.set(textOf(key), { type: 'del' })
    }
  }
}
