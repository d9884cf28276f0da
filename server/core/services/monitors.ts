// Monitors: the connections that sent MONITOR, and the lines that they receive.
//
//   1700000000.123000 [0 127.0.0.1:50412] "SET" "greeting" "hello\n"

import type { Arguments } from '../../base/protocol/description.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import { type Access, canMonitor } from '../auth/access.ts'
import { databaseIndexes } from '../store/store.ts'
import type { ObservedClient, ObservedKeyspace, ObservedRequest, Observer } from './observers.ts'

export interface Monitor {
  readonly access: Access
  readonly link: { push(reply: Reply): void; destroy(): void }
}

/** The arguments of a request are shown up to this total length. */
const shownBytesMax = 16 * 2 ** 10
/** A monitor must not make a script exceed the limit of its effects. */
const heldBytesMax = 2 ** 20

export class Monitors implements Observer {
  readonly clients = new Set<Monitor>()
  readonly #nowMs: () => number

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  isActive(): boolean {
    return this.clients.size > 0
  }

  /** The requests of a transaction are shown at its EXEC. */
  admitted(request: ObservedRequest, { link, transaction, database: selected }: ObservedClient): void {
    if (transaction !== undefined && !request.command.flags.includes('no_multi')) return
    const from = link.socketPath === undefined ? link.address || 'forwarded' : `unix:${link.socketPath}`
    let database = selected
    for (const queued of request.name === 'EXEC' && transaction?.isBroken === false ? transaction.requests : []) {
      if (queued.name === 'SELECT')
        database = databaseIndexes.find((index) => String(index) === String(queued.args[0])) ?? database
      this.#show(queued, database, from)
    }
    // RESET ends the monitoring of its sender, whose next line has to be the reply.
    this.#show(request, selected, from, request.name === 'RESET' ? link : undefined)
  }

  executing(request: ObservedRequest, db: ObservedKeyspace): void {
    if (!db.isInScript) return
    const { database, heldBytes } = db
    const bytes = request.args.reduce((sum, { length }) => sum + length + 100, 0)
    if (heldBytes + bytes < heldBytesMax) db.afterWrite(() => this.#show(request, database, 'lua'), bytes)
  }

  /** As in Redis, the commands of administrators are not shown. A monitor that has lost its rights is disconnected. */
  #show(
    { command: { flags }, name, spelt = name, args }: ObservedRequest,
    database: number,
    from: string,
    except?: object
  ): void {
    if (flags.includes('admin')) return
    const words = wordsOf(flags.includes('secret') ? args.map(() => redacted) : args)
    const time = `${(this.#nowMs() / 1_000).toFixed(3)}000`
    const text = [time, `[${database} ${from}]`, quoted(spelt), ...words].join(' ')
    for (const { access, link } of this.clients) {
      if (link === except) continue
      if (canMonitor(access)) link.push({ kind: 'simple', text })
      else link.destroy()
    }
  }
}

const redacted = Buffer.from('(redacted)')

function wordsOf(args: Arguments): string[] {
  const words: string[] = []
  let left = shownBytesMax
  for (const arg of args) {
    if (left <= 0) return [...words, `"... (${args.length - words.length} more arguments)"`]
    const rest = arg.length > left ? `... (${arg.length - left} more bytes)` : ''
    words.push(quoted(arg.toString('latin1', 0, left) + rest))
    left -= arg.length + 3
  }
  return words
}

const escapes: Readonly<Record<string, string>> = {
  '\\': '\\',
  '"': '"',
  '\n': 'n',
  '\r': 'r',
  '\t': 't',
  '\x07': 'a',
  '\b': 'b'
}

const escaped = (character: string): string =>
  `\\${escapes[character] ?? `x${character.charCodeAt(0).toString(16).padStart(2, '0')}`}`

const quoted = (text: string): string => `"${text.replace(/[^ -~]|["\\]/g, escaped)}"`
