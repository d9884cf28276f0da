// ConnectionState: what the commands of a shell have changed on its connection. The prompt shows it, and a new
// connection is brought into the same state, except for a transaction.
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { databaseOf } from '../../tooling/connection/databases.ts'
import { isReplyError, type Target, Wire } from '../../tooling/connection/wire.ts'

export class ConnectionState {
  database: number
  isInTransaction = false
  /** The database that the open transaction selects. */
  #queuedDatabase: number | undefined
  #isSelected = false
  /** Whether the connection has watched keys or queued commands, which another one would lack. */
  isBound = false
  /** The last successful AUTH and HELLO, in their order. */
  #greetings: (readonly Buffer[])[] = []

  constructor(database: number) {
    this.database = database
  }

  async connect(target: Target): Promise<Wire> {
    this.isInTransaction = this.isBound = false
    const wire = await Wire.connect({ ...target, database: undefined })
    try {
      for (const words of this.#greetings) await wire.call(...words)
      this.#isSelected = false
      return wire
    } catch (error) {
      // A password that has changed must not keep the user from logging in again.
      if (isReplyError(error)) this.#greetings = []
      await wire.close()
      throw error
    }
  }

  /** Has to be called before each request, because a server may refuse SELECT until the user has typed AUTH. */
  async select(wire: Wire): Promise<void> {
    try {
      if (!this.#isSelected && this.database !== 0) await wire.call('SELECT', this.database)
      this.#isSelected = true
    } catch (error) {
      if (!isReplyError(error) || error.word !== 'NOAUTH') throw error
    }
  }

  /** `reply` is undefined if the server answered with an error. */
  note(words: readonly Buffer[], reply: ReplyValue | undefined): void {
    const name = commandName(words)
    if (name === 'EXEC' && Array.isArray(reply)) this.database = this.#queuedDatabase ?? this.database
    if (name === 'EXEC' || name === 'DISCARD' || name === 'RESET') this.isInTransaction = this.isBound = false
    if (this.isInTransaction) this.isBound = true
    else if (reply !== undefined && (name === 'WATCH' || name === 'UNWATCH')) this.isBound = name === 'WATCH'
    if (reply === undefined) return
    if (name === 'RESET') {
      this.database = 0
      this.#greetings = []
    } else if (name === 'MULTI') {
      this.isInTransaction = true
      this.#queuedDatabase = undefined
    } else if (name === 'SELECT') {
      const database = databaseOf(String(words[1]))
      if (this.isInTransaction) this.#queuedDatabase = database ?? this.#queuedDatabase
      else this.database = database ?? this.database
    } else if ((name === 'AUTH' || name === 'HELLO') && words.length > 1 && !this.isInTransaction) {
      const isOther = (earlier: readonly Buffer[]) => commandName(earlier) !== name || earlier.length !== words.length
      this.#greetings = [...this.#greetings.filter(isOther), words]
    }
  }
}

export const commandName = ([first]: readonly Buffer[]): string => String(first).toUpperCase()
