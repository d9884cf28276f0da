// Reads: the linearizable reads of a node. One ReadIndex request to the core serves all reads that are waiting when it
// is sent; later reads wait for the next request. A request without an answer is repeated with a new id and then also
// covers the reads that arrived since. A late answer to the earlier request serves only the reads that it was sent for.
import type { LogIndex } from '../cluster/raft/types.ts'

export interface WaitingRead {
  /** Called with true if the value may be read, with false if this node cannot confirm the read. */
  readonly answer: (mayRead: boolean) => void
  /** A read can belong to two requests. The first answer serves it. */
  isAnswered: boolean
}

interface ReadRequest {
  readonly reads: WaitingRead[]
  readonly committedThen: LogIndex
  readonly askedAtMs: number
}

interface ReadsOptions {
  /** `RaftNode.readIndex`. */
  readonly ask: () => number | undefined
  readonly committedLast: () => LogIndex
  readonly confirmed: (committedThen: LogIndex, index: LogIndex) => void
  readonly nowMs: () => number
  readonly retryMs: number
}

export class Reads {
  readonly #options: ReadsOptions
  readonly #requests = new Map<number, ReadRequest>()
  #latest: ReadRequest | undefined
  #next: WaitingRead[] = []
  #confirmed: { readonly index: LogIndex; readonly reads: WaitingRead[] }[] = []

  constructor(options: ReadsOptions) {
    this.#options = options
  }

  add(read: WaitingRead): void {
    this.#next.push(read)
    if (this.#latest === undefined) this.#ask([])
  }

  /** Repeats the last request if it was not answered in time. */
  retry(): void {
    const latest = this.#latest
    if (latest === undefined || this.#options.nowMs() < latest.askedAtMs + this.#options.retryMs) return
    this.#ask(latest.reads)
  }

  #ask(again: readonly WaitingRead[]): void {
    const reads = [...again, ...this.#next]
    this.#next = []
    const { ask, committedLast, nowMs } = this.#options
    const committedThen = committedLast()
    const id = ask()
    if (id === undefined) {
      this.#latest = undefined
      answer(reads, false)
      return
    }
    this.#latest = { reads, committedThen, askedAtMs: nowMs() }
    this.#requests.set(id, this.#latest)
  }

  /** The core has confirmed a request: its reads may be served once `index` is applied. */
  confirm(id: number, index: LogIndex): void {
    const request = this.#requests.get(id)
    if (request === undefined) return
    this.#requests.delete(id)
    this.#options.confirmed(request.committedThen, index)
    this.#confirmed.push({ index, reads: request.reads })
    if (this.#latest !== request) return
    this.#latest = undefined
    if (this.#next.length > 0) this.#ask([])
  }

  /** Serves the confirmed reads, after everything up to `index` was applied. */
  serve(index: LogIndex): void {
    if (this.#confirmed.length === 0) return
    const due = this.#confirmed.filter((confirmed) => confirmed.index <= index)
    if (due.length === 0) return
    this.#confirmed = this.#confirmed.filter((confirmed) => confirmed.index > index)
    for (const { reads } of due) answer(reads, true)
  }
}

function answer(reads: readonly WaitingRead[], mayRead: boolean): void {
  for (const read of reads) {
    if (read.isAnswered) continue
    read.isAnswered = true
    read.answer(mayRead)
  }
}
