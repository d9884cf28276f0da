// Sessions: the command lines of all tabs. Each has a connection of its own, so SELECT, MULTI, WATCH, blocking commands
// and subscriptions work as in redis-cli. The page sends a `line`, and asks again without one while it `isWaiting`.
import { randomBytes } from 'node:crypto'
import { wordsOf } from '../../../base/protocol/shell-words.ts'
import { isSecret } from '../../../core/commands/secret-lines.ts'
import { HttpError } from '../../answer.ts'
import { databaseOf } from '../data/key-spaces.ts'
import type { Fields } from '../request.ts'
import type { Connect } from './connection.ts'
import { Session } from './session.ts'

interface Owned {
  readonly session: Session
  /** The token of the login or of the URL. */
  readonly owner: string
}

/** Each may hold a connection of the HTTP port, and probes need some too. A further one ends the least recently used. */
const sessionsMax = 32
const sessionsPerOwnerMax = 8
/** Splitting a longer line would hold up the event loop. */
const lineMax = 16_384

export class Sessions {
  /** The most recently used is last. */
  readonly #open = new Map<string, Owned>()

  async run(fields: Fields, owner: string, connect: Connect): Promise<object> {
    const { line } = fields
    const database = databaseOf(fields['space'] ?? '0')
    if (line !== undefined && line.length > lineMax)
      throw new HttpError(413, `A line has at most ${lineMax} characters. Use the view of keys or redis-cli.`)
    const secrecy = { isSecret: line !== undefined && isSecret(line) }
    const refused = (note: string): object => ({ ...secrecy, outputs: [{ note }], isRefused: true })
    const parsed = wordsOf(line ?? '')
    if (!parsed.ok) return refused(`Not sent: ${parsed.fault}.`)
    const fault = faultOf(parsed.words)
    if (fault !== undefined) return refused(`Not sent: ${fault}`)
    const id = fields['session'] ?? this.#add(owner, new Session(database, connect))
    const owned = this.#open.get(id)
    // A command that was meant for a transaction must not run without it.
    if (owned?.owner !== owner || (line !== undefined && !owned.session.isOpen))
      return { ...secrecy, outputs: [], isLost: true }
    const { session } = owned
    if (line !== undefined && session.isWaiting) return refused('Not sent: the last command is still running.')
    this.#open.delete(id)
    this.#open.set(id, owned)
    const answer = await session.run(parsed.words)
    return { ...secrecy, ...answer, session: session.isOpen ? id : undefined }
  }

  /** Closes one session of an owner, or all. */
  close(owner: string, id?: string): void {
    for (const [each, owned] of this.#open) if (owned.owner === owner && (id ?? each) === each) this.#remove(each)
  }

  #add(owner: string, session: Session): string {
    for (const [id, owned] of this.#open) if (owned.session.isOver) this.#remove(id)
    const own = [...this.#open].filter(([, owned]) => owned.owner === owner)
    for (const [id] of own.slice(0, 1 - sessionsPerOwnerMax)) this.#remove(id)
    for (const id of [...this.#open.keys()].slice(0, 1 - sessionsMax)) this.#remove(id)
    const id = randomBytes(16).toString('base64url')
    this.#open.set(id, { session, owner })
    return id
  }

  #remove(id: string): void {
    this.#open.get(id)?.session.close()
    this.#open.delete(id)
  }
}

function faultOf(words: readonly Buffer[]): string | undefined {
  const [name, ...args] = words.slice(0, 8).map((word) => word.toString('latin1', 0, 16).toUpperCase())
  if (name === 'AUTH' || name === 'RESET' || (name === 'HELLO' && args.includes('AUTH')))
    return `${name} would change the user. Log in or out at the top of the page.`
  if (name === 'SYNC' || name === 'PSYNC') return `${name} needs a client of its own, such as redis-cli.`
  if (name === 'CLIENT' && args[0] === 'REPLY') return 'the command line needs a reply to each command.'
  return undefined
}
