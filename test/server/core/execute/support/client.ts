// Client: a connection to a server over a memory socket, so that the test decides in which turn its bytes arrive. Its
// replies keep the types of RESP, which the product's parser drops.
import { MemorySocket } from '../../../../../server/base/net/memory-socket.ts'
import type { Identity } from '../../../../../server/core/auth/users.ts'
import type { Caller } from '../../../../../server/core/commands/base/caller.ts'
import type { Server } from '../../../../../server/start/server.ts'

export type Words = readonly string[]

/** A scalar is its type and its text, such as `:1` or `$text`. An aggregate is its type, followed by its items. */
export type Value = string | readonly Value[]

export const isNil = (value: Value | undefined): boolean => value === '_' || value === '_$' || value === '_*'
export const isError = (value: Value | undefined): boolean => typeof value === 'string' && value.startsWith('-')

export const encode = (words: Words): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`

/** Returns the value that begins at `at`, and its end. Undefined if it is not complete. */
function parse(text: string, at: number): readonly [Value, number] | undefined {
  const lineEnd = text.indexOf('\r\n', at)
  if (lineEnd < 0) return undefined
  const type = text.charAt(at)
  let end = lineEnd + 2
  if (!'$=*~%>'.includes(type)) return [text.slice(at, lineEnd), end]
  const length = Number(text.slice(at + 1, lineEnd))
  if (length < 0) return [`_${type}`, end]
  if ('$='.includes(type))
    return end + length + 2 > text.length ? undefined : [type + text.slice(end, end + length), end + length + 2]
  const items: Value[] = [type]
  for (let left = type === '%' ? 2 * length : length; left > 0; left--) {
    const item = parse(text, end)
    if (item === undefined) return undefined
    items.push(item[0])
    end = item[1]
  }
  return [items, end]
}

export class Client {
  readonly caller: Caller
  /** What has arrived since the last `forget`. */
  replies: Value[] = []
  /** `after` is the number of replies that have arrived before it. */
  pushes: { readonly after: number; readonly value: readonly Value[] }[] = []
  receivedBytes = 0
  isClosed = false
  hasEnded = false
  readonly #socket: MemorySocket
  #input = ''
  #wake = (): void => {}

  constructor(server: Server, identity?: Identity) {
    const pair = MemorySocket.pair()
    this.caller = server.accept(pair.server, undefined, identity) as Caller
    this.#socket = pair.client
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    this.#socket.on('close', () => {
      this.isClosed = true
      this.#wake()
    })
  }

  send(text: string): void {
    this.#socket.write(text, 'latin1')
  }

  /** Sends a pipeline, and resolves to its replies. REQUIRES: all earlier requests are answered. */
  async ask(...requests: readonly Words[]): Promise<Value[]> {
    const start = this.replies.length
    this.send(requests.map(encode).join(''))
    while (this.replies.length < start + requests.length) {
      if (this.isClosed) throw new Error('The server has closed a connection.')
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
    return this.replies.slice(start)
  }

  forget(): void {
    this.replies = []
    this.pushes = []
  }

  /** Ends its side, and goes on reading. */
  end(): void {
    this.hasEnded = true
    this.#socket.end()
  }

  close(): void {
    this.#socket.destroy()
  }

  #receive(chunk: Buffer): void {
    this.receivedBytes += chunk.length
    const input = this.#input + chunk.toString('latin1')
    let at = 0
    for (let next = parse(input, at); next !== undefined; next = parse(input, at)) {
      const [value, end] = next
      if (typeof value !== 'string' && value[0] === '>') this.pushes.push({ after: this.replies.length, value })
      else this.replies.push(value)
      at = end
    }
    this.#input = input.slice(at)
    this.#wake()
  }
}
