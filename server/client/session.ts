// ClientSession: the numbers of the writes that a client sends in one session of the server (docs/client-sessions.md).
import type { RequestPart } from '../protocol/resp-requests.ts'
import { sessionWindow } from '../protocol/sessions.ts'

/** The commands that are sent in a session. A test compares them with the server's table. */
export const sessionCommands: ReadonlySet<string> = new Set(
  `APPEND APPLY CAS COPY DECR DECRBY DEL DELRANGE EVAL EVALSHA EXPIRE EXPIREAT FCALL FLUSHALL FLUSHDB
  GETDEL GETEX GETSET INCR
   INCRBY INCRBYFLOAT MOVE MSET MSETNX PERSIST PEXPIRE PEXPIREAT PSETEX RENAME RENAMENX SET SETEX SETNX SETRANGE
   SWAPDB UNLINK`.split(/\s+/)
)

/** Each script stores all unconfirmed replies again, so fewer of them may be unanswered. */
const scriptWindow = 64

/** How many writes of a session may be unanswered together with this command; 0 if it is sent without a session. */
export function windowOf(command: RequestPart | undefined): number {
  const name = String(command).toUpperCase()
  if (!sessionCommands.has(name)) return 0
  return name.startsWith('EVAL') ? scriptWindow : sessionWindow
}

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`

export class ClientSession {
  readonly id: string
  readonly #head: string
  readonly #unsettled = new Set<number>()
  #next = 1
  #floor = 1

  constructor(id: string) {
    this.id = id
    this.#head = bulk('VARVE.ONCE') + bulk(id)
  }

  /** Returns the next number; undefined if it would be outside of the window. */
  take(window: number): number | undefined {
    if (this.#next - this.#floor >= window) return undefined
    this.#unsettled.add(this.#next)
    return this.#next++
  }

  /** The write with this number is never sent again. */
  release(number: number): void {
    this.#unsettled.delete(number)
    while (this.#floor < this.#next && !this.#unsettled.has(this.#floor)) this.#floor++
  }

  /** Wraps an encoded request in VARVE.ONCE. */
  wrap(request: Buffer, number: number): Buffer {
    const partsAt = request.indexOf(0x0a) + 1
    const count = Number(request.toString('latin1', 1, partsAt - 2)) + 4
    const head = `*${count}\r\n${this.#head}${bulk(String(number))}${bulk(String(this.#floor))}`
    const bytes = Buffer.allocUnsafe(head.length + request.length - partsAt)
    request.copy(bytes, bytes.latin1Write(head, 0), partsAt)
    return bytes
  }
}
