// Machine: the replicated state machine of a simulated node. It stores the registers and counters of the clients, and a
// session per client, so that an operation that is logged twice takes effect once.
//
// It is deterministic: the state and its hash depend only on the applied log.
import { emptyMembership } from '../cluster/raft/membership.ts'
import type { Entry, LogIndex, Membership, MembershipChange, Snapshot, Term } from '../cluster/raft/types.ts'
import { type Call, type Cell, execute, type Reply } from './models.ts'
import { fold, hashText } from './random.ts'

/** An operation of a client: the payload of a normal entry. */
export interface Command {
  readonly client: number
  /** Increases with every operation of a client. A retry has the serial of the first attempt. */
  readonly serial: number
  readonly key: string
  readonly call: Call
}

export interface ChangeOrder {
  /** Increases with every attempted change. The state machine ignores an order that is older than the last one. */
  readonly order: number
}

export interface Answered {
  readonly command: Command
  /** Undefined if a later operation of the client was applied before: this one then has no effect. */
  readonly reply: Reply | undefined
}

interface Session {
  readonly serial: number
  readonly reply: Reply
}

/** The content of a snapshot. It is immutable. */
interface Image {
  readonly cells: ReadonlyMap<string, Cell>
  readonly sessions: ReadonlyMap<number, Session>
  readonly orders: number
  readonly hash: number
}

export class Machine {
  #cells: Map<string, Cell>
  #sessions: Map<number, Session>
  #orders: number
  #hash: number
  #index: LogIndex
  #term: Term
  #membership: Membership

  private constructor(image: Image, index: LogIndex, term: Term, membership: Membership) {
    this.#cells = new Map(image.cells)
    this.#sessions = new Map(image.sessions)
    this.#orders = image.orders
    this.#hash = image.hash
    this.#index = index
    this.#term = term
    this.#membership = membership
  }

  static empty(): Machine {
    return new Machine({ cells: new Map(), sessions: new Map(), orders: 0, hash: 0 }, 0, 0, emptyMembership)
  }

  static restore(snapshot: Snapshot): Machine {
    return new Machine(snapshot.ref as Image, snapshot.index, snapshot.term, snapshot.membership)
  }

  /** The snapshot with which a new group starts. */
  static founding(membership: Membership): Snapshot {
    return new Machine({ cells: new Map(), sessions: new Map(), orders: 0, hash: 1 }, 1, 1, membership).snapshot()
  }

  snapshot(): Snapshot {
    const ref: Image = {
      cells: new Map(this.#cells),
      sessions: new Map(this.#sessions),
      orders: this.#orders,
      hash: this.#hash
    }
    return { index: this.#index, term: this.#term, membership: this.#membership, ref }
  }

  /** The index of the last applied entry. */
  get index(): LogIndex {
    return this.#index
  }

  get membership(): Membership {
    return this.#membership
  }

  get hash(): number {
    return this.#hash
  }

  read(key: string): Reply {
    return { value: this.#cells.get(key) ?? null }
  }

  /** Applies the next entry. Returns the reply if the entry is a command. */
  apply(entry: Entry, changed: (change: MembershipChange) => Membership): Answered | undefined {
    if (entry.index !== this.#index + 1) throw new Error(`Entry ${entry.index} was applied after ${this.#index}.`)
    this.#index = entry.index
    this.#term = entry.term
    this.#hash = fold(fold(this.#hash, entry.index), entry.term)
    if (entry.kind === 'membership') {
      this.#change(entry.change, changed)
      return undefined
    }
    const command = entry.payload.ref as Command | undefined
    return command && this.#execute(command)
  }

  #change(change: MembershipChange, changed: (change: MembershipChange) => Membership): void {
    const order = (change.payload?.ref as ChangeOrder | undefined)?.order
    this.#hash = fold(this.#hash, order ?? 0)
    if (order !== undefined) {
      if (order <= this.#orders) return
      this.#orders = order
    }
    this.#membership = changed(change)
  }

  #execute(command: Command): Answered {
    const { client, serial, key, call } = command
    this.#hash = fold(fold(fold(this.#hash, client), serial), hashText(key))
    const session = this.#sessions.get(client)
    if (session !== undefined && session.serial >= serial) {
      return { command, reply: session.serial === serial ? session.reply : undefined }
    }
    const { state, reply } = execute(this.#cells.get(key) ?? null, call)
    if (state !== null) this.#cells.set(key, state)
    this.#hash = fold(this.#hash, (reply.value ?? -1) + 2 * (state ?? -1))
    this.#sessions.set(client, { serial, reply })
    return { command, reply }
  }
}

/** The content of an entry as a number; equal contents have equal numbers. */
export function contentOf(entry: Entry): number {
  if (entry.kind === 'membership') {
    const order = (entry.change.payload?.ref as ChangeOrder | undefined)?.order
    return order === undefined ? -1 : -1 - order
  }
  const command = entry.payload.ref as Command | undefined
  return command === undefined ? 0 : command.client * 2 ** 24 + command.serial
}
