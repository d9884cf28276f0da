// Denials: the recent refused requests and failed logins of this process, for ACL LOG. Repetitions share an entry.

export interface Denial {
  readonly reason: 'command' | 'key' | 'channel' | 'auth'
  /** The command, key or channel, as latin1 text. */
  readonly object: string
}

export interface DenialEvent extends Denial {
  readonly context: 'toplevel' | 'multi' | 'lua'
  readonly user: string
  /** The connection, as CLIENT LIST shows it. */
  readonly client: string
  readonly atMs: number
}

/** `atMs` is the time of the last repetition. */
export interface DenialEntry extends DenialEvent {
  readonly id: number
  readonly count: number
  readonly firstAtMs: number
}

const entriesMax = 128
const groupingMs = 60_000
const textBytesMax = 1_024

/** The copy does not keep a long original in memory, as a slice would. */
const cut = (text: string): string => Buffer.from(text.slice(0, textBytesMax), 'latin1').toString('latin1')

const isSame = (one: DenialEvent, other: DenialEvent): boolean =>
  one.object === other.object && one.user === other.user && one.reason === other.reason && one.context === other.context

export class Denials {
  /** The newest first. */
  readonly #entries: DenialEntry[] = []
  #nextId = 0

  add(event: DenialEvent): void {
    const entry = { ...event, object: cut(event.object), user: cut(event.user), client: cut(event.client) }
    const at = this.#entries.findIndex((each) => isSame(each, entry) && entry.atMs - each.atMs <= groupingMs)
    const [repeated] = at === -1 ? [] : this.#entries.splice(at, 1)
    const { id, count, firstAtMs } = repeated ?? { id: this.#nextId++, count: 0, firstAtMs: entry.atMs }
    if (this.#entries.unshift({ ...entry, id, count: count + 1, firstAtMs }) > entriesMax) this.#entries.pop()
  }

  newest(count: number): readonly DenialEntry[] {
    return this.#entries.slice(0, count)
  }

  clear(): void {
    this.#entries.length = 0
  }
}
