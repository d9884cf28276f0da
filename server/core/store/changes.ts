// Changes: tells listeners which keys were written. On a member of a cluster these are the writes of all clients of the
// cluster, as this member applies them. A store does no work for it while there are no listeners.

interface KeyChange {
  readonly database: number
  readonly key: Uint8Array
  /** The time of the store at which the write was decided. */
  readonly timeMs?: number
  /** The entry enters or leaves this shard, and does not change for clients. */
  readonly isMoved?: true
}

export type Change =
  | (KeyChange & {
      readonly type: 'put'
      readonly expiresAt?: number | undefined
      /** The put stores the head of a collection, which is `value`. */
      readonly isTyped?: true | undefined
      readonly value?: Uint8Array
    })
  | (KeyChange & { readonly type: 'del' })
  | {
      readonly type: 'deleteRange'
      readonly database: number
      readonly range: { readonly gte?: Uint8Array; readonly lt?: Uint8Array }
    }
  /** Any key may have changed: databases were swapped, or a snapshot was installed. */
  | { readonly type: 'reset' }

/** It must not throw. The keys lie in shared memory, so it has to copy those that it keeps. */
export type ChangeListener = (changes: readonly Change[]) => void

export class Changes {
  /** With whether they want moved entries. */
  readonly #listeners = new Map<ChangeListener, boolean>()

  get hasListeners(): boolean {
    return this.#listeners.size > 0
  }

  /**
   * Calls the listener in the order of the writes, when reads see them and before they resolve. Returns a function that
   * removes the listener.
   */
  listen(listener: ChangeListener, { withMoved = false } = {}): () => void {
    this.#listeners.set(listener, withMoved)
    return () => void this.#listeners.delete(listener)
  }

  emit(changes: readonly Change[]): void {
    const unmoved = changes.some(isMoved) ? changes.filter((change) => !isMoved(change)) : changes
    for (const [listener, withMoved] of this.#listeners) {
      const wanted = withMoved ? changes : unmoved
      if (wanted.length > 0) listener(wanted)
    }
  }
}

const isMoved = (change: Change): boolean => 'isMoved' in change
