// RespConnection: sends the commands of a request to this server or to another shard, and reads replies on demand.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SliceCounter } from '../../../lib/internal/base.ts'
import type { Connection } from '../../base/net/connection.ts'
import { ReplyError, ReplyParser, type ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { Share } from './budget.ts'
import { parsedBytesMax, pieceBytes, unitsOfItem } from './limits.ts'
import type { Words } from './request.ts'

export class RespConnection {
  readonly #socket: Connection
  readonly #parser = new ReplyParser({ depthMax: 128 })
  readonly #chunks: Buffer[] = []
  #wake = (): void => {}

  constructor(socket: Connection) {
    this.#socket = socket
    socket.on('data', (chunk: Buffer) => {
      for (let at = 0; at < chunk.length; at += parsedBytesMax)
        this.#chunks.push(chunk.subarray(at, at + parsedBytesMax))
      socket.pause()
      this.#wake()
    })
    socket.on('error', () => {})
    socket.on('end', () => this.close())
    socket.on('close', () => this.#wake())
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed
  }

  /** Returns a reply for each command, also if the connection closes. */
  async ask(commands: readonly Words[], share: Share): Promise<ReplyValue[]> {
    await this.send(commands)
    const replies: ReplyValue[] = []
    while (replies.length < commands.length) {
      const awaited = commands[replies.length] as Words
      share.awaited.add(awaited)
      const some = await this.read(share)
      share.awaited.delete(awaited)
      if (some.length === 0) break
      replies.push(...some)
    }
    if (replies.length === commands.length) return replies
    const lost = new ReplyError('OUTCOME_UNKNOWN the server gave no reply, so the command may or may not have run')
    return commands.map((_, i) => (i < replies.length ? (replies[i] as ReplyValue) : lost))
  }

  async send(commands: readonly Words[]): Promise<void> {
    const slices = new SliceCounter()
    let text = ''
    const flush = (): void => {
      this.#socket.write(Buffer.from(text, 'latin1'))
      text = ''
    }
    for (const words of commands) {
      text += `*${words.length}\r\n`
      for (const word of words) {
        text += `$${word.length}\r\n`
        if (word.length > pieceBytes) {
          flush()
          this.#socket.write(word)
        } else text += word.toString('latin1')
        text += '\r\n'
        if (!slices.endsWith(unitsOfItem(word.length))) continue
        flush()
        await nextTurn()
      }
    }
    if (text !== '') flush()
  }

  /** Waits for the next replies. There are none if the connection has closed. Throws if `share` refuses them. */
  async read(share: Share): Promise<readonly ReplyValue[]> {
    for (;;) {
      while (this.#chunks.length === 0 && this.isOpen) await new Promise<void>((resolve) => (this.#wake = resolve))
      const chunk = this.#chunks.shift()
      if (chunk === undefined) return []
      if (this.#chunks.length === 0) this.#socket.resume()
      const { valueCount, isUnfinished } = this.#parser
      // The first chunk does not wait, because it may answer a login, which has a time limit.
      const room = valueCount > 0 || isUnfinished ? share.room() : undefined
      if (room !== undefined) await room
      const replies = this.#parse(chunk)
      share.take(chunk.length, this.#parser.valueCount - valueCount)
      if (chunk.length === parsedBytesMax) await nextTurn()
      if (replies.length > 0) return replies
    }
  }

  readonly close = (): void => {
    this.#socket.destroy()
  }

  #parse(chunk: Buffer): readonly ReplyValue[] {
    try {
      return this.#parser.push(chunk)
    } catch {
      // A script can nest its reply deeper than the parser allows.
      this.close()
      return []
    }
  }
}
