// ClosedConnections: the connections that have closed while they had requests left. Those requests still run, and may wait,
// as for the disk. Their client may meanwhile write newer values on another connection, so a write waits for the closed
// connections that may still write one of its keys.
//
// 1. A closed connection waits only for those that have closed before it, so there is no cycle.
// 2. No write waits for a socket. A connection whose client has only ended its input, and takes its replies slowly, is overtaken.

/** What some requests may write. */
export interface Writes {
  /** As latin1 text, without regard to the database. */
  readonly keys: ReadonlySet<string>
  /** They may also write keys that they do not name, as a script or FLUSHDB does. */
  readonly hasOthers: boolean
}

const isEmpty = ({ keys, hasOthers }: Writes): boolean => keys.size === 0 && !hasOthers

function overlap(one: Writes, other: Writes): boolean {
  if (one.hasOthers || other.hasOthers) return !isEmpty(one) && !isEmpty(other)
  const [fewer, more] = one.keys.size < other.keys.size ? [one.keys, other.keys] : [other.keys, one.keys]
  for (const key of fewer) if (more.has(key)) return true
  return false
}

export class ClosedConnection {
  /** Its place in the order of the closes, from 1. */
  readonly number: number
  /** It waits for its client to take replies. */
  isStalled = false
  /** A write to one of its keys has passed it. */
  isOvertaken = false
  readonly #writesLeft: () => Writes
  #writes: Writes | undefined
  #waiting: ((value: undefined) => void)[] = []

  constructor(number: number, writesLeft: () => Writes) {
    this.number = number
    this.#writesLeft = writesLeft
  }

  get isAwaited(): boolean {
    return this.#waiting.length > 0
  }

  /** Whether the writes have to wait. If they pass only because it is stalled, it notes that. */
  delays(writes: Writes): boolean {
    this.#writes ??= this.#writesLeft()
    if (!overlap(this.#writes, writes)) return false
    this.isOvertaken ||= this.isStalled
    return !this.isStalled
  }

  /** Resolves when `delays` may have another result. */
  whenChanged(): Promise<undefined> {
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  changed(): void {
    this.#writes = undefined
    for (const wake of this.#waiting.splice(0)) wake(undefined)
  }
}

export class ClosedConnections {
  /** The number of the connection that has closed last; 0 while none has requests left. */
  last = 0
  #count = 0
  readonly #all = new Set<ClosedConnection>()

  add(writesLeft: () => Writes): ClosedConnection {
    this.last = ++this.#count
    const closed = new ClosedConnection(this.last, writesLeft)
    this.#all.add(closed)
    return closed
  }

  remove(closed: ClosedConnection): void {
    this.#all.delete(closed)
    if (this.#all.size === 0) this.last = 0
    closed.changed()
  }

  /** The latest connection up to the number `last` for which the writes have to wait. */
  delaying(writes: Writes, last: number): ClosedConnection | undefined {
    if (isEmpty(writes)) return undefined
    return [...this.#all].findLast((closed) => closed.number <= last && closed.delays(writes))
  }
}
