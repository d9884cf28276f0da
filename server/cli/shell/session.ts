// Shell: runs the lines of `varve shell` over one connection, and completes commands and keys.

import { nearest, noBytes, prefixEnd } from '../../../lib/internal/base.ts'
import { endpointText } from '../../base/net/addresses.ts'
import { acceptsCount } from '../../base/protocol/description.ts'
import { ReplyError, type ReplyValue } from '../../base/protocol/resp-replies.ts'
import { replyJson, replyLines, reportLines } from '../../base/protocol/shell-replies.ts'
import { hasTls } from '../../base/topology/shards/map.ts'
import { targetOf } from '../../client/endpoints.ts'
import { lineCommands } from '../../core/commands/line.ts'
import { commands } from '../../core/commands/table.ts'
import { printable } from '../../tooling/connection/range.ts'
import { withPages } from '../../tooling/connection/shard-routing.ts'
import { mapAt, targetOfMember } from '../../tooling/connection/shards.ts'
import { isReplyError, type Target, type Wire } from '../../tooling/connection/wire.ts'
import { codeOf, connectionExit, messageOf } from '../../tooling/terminal/exit.ts'
import { print, printJson, say } from '../../tooling/terminal/output.ts'
import { ConnectionState, commandName } from './connection-state.ts'
import { requestOf } from './line-words.ts'

const completionsMax = 50
const redirectsMax = 5
/** Commands that are answered by messages until the connection ends. */
const streaming = /^([PS]?SUBSCRIBE|MONITOR)$/
/** Commands that are answered by a message for each name. */
const unsubscribing = /^[PS]?UNSUBSCRIBE$/

const allNames = [...new Set([...commands.keys(), ...lineCommands.keys(), 'HELP', 'EXIT'])]

type Outcome = 'done' | 'failed' | 'end'

/** How replies are printed: as JSON, as on the terminal of redis-cli, or as text for scripts. */
export type Notation = 'json' | 'terminal' | 'plain'

export class Shell {
  #target: Target
  readonly #notation: Notation
  readonly #state: ConnectionState
  #wire: Wire | undefined
  #listening: AbortController | undefined
  #isLost = false

  constructor(target: Target, notation: Notation) {
    this.#target = target
    this.#notation = notation
    this.#state = new ConnectionState(target.database ?? 0)
  }

  get endpoint(): string {
    return endpointText(this.#target)
  }

  get prompt(): string {
    if (this.#isLost) return 'not connected> '
    const { database, isInTransaction } = this.#state
    return `${this.endpoint}${database === 0 ? '' : `[${database}]`}${isInTransaction ? '(TX)' : ''}> `
  }

  async connect(): Promise<Wire> {
    try {
      this.#wire ??= await this.#state.connect(this.#target)
      await this.#state.select(this.#wire)
      this.#isLost = false
      return this.#wire
    } catch (error) {
      throw connectionExit(error, this.#target)
    }
  }

  /** Ends SUBSCRIBE, MONITOR or a blocking command. Returns false if none is running. */
  stopListening(): boolean {
    this.#listening?.abort()
    return this.#listening !== undefined
  }

  async close(): Promise<void> {
    await this.#wire?.close()
  }

  async run(line: string): Promise<Outcome> {
    const parsed = requestOf(line)
    if (!parsed.ok) return this.#fail(`${parsed.fault}.`)
    const [first, ...args] = parsed.words
    if (first === undefined) return 'done'
    const name = first.toString().toUpperCase()
    if (name === 'EXIT') return 'end'
    if (name === 'HELP' || name === '?') return this.#help(args.join(' ').toUpperCase())
    if (name === 'SYNC' || name === 'PSYNC' || (name === 'CLIENT' && /^REPLY$/i.test(String(args[0]))))
      return this.#fail(`${name} needs a client of its own: redis-cli -p ${this.#target.port}.`)
    // A transaction refuses these commands with a single reply.
    const listens = (streaming.test(name) || unsubscribing.test(name)) && !this.#state.isInTransaction
    const outcome = await (listens ? this.#listen(parsed.words) : this.#ask(parsed.words)).catch((error: unknown) => {
      this.#lose()
      return this.#fail(messageOf(connectionExit(error, this.#target)))
    })
    return name === 'QUIT' ? 'end' : outcome
  }

  /** Continues at the server that a shard has named, like `redis-cli -c`. Returns false if the error is to be shown. */
  async #follow(moved: string): Promise<boolean> {
    const named = targetOf(moved.split(' ').at(-1) ?? '', this.#target.tls)
    const { isBound, isInTransaction } = this.#state
    if (named === undefined || isBound) return false
    const former = await this.connect()
    // In a transaction, the request for the map would only be queued.
    if (isInTransaction) await former.call('DISCARD')
    const map = (await mapAt(former))?.map
    if (!isInTransaction && map === undefined) return false
    const target = targetOfMember({ ...named, tls: map?.shards.some(hasTls) !== false }, this.#target)
    const wire = await this.#state.connect(target).catch((error) => Promise.reject(connectionExit(error, target)))
    await this.close()
    this.#wire = wire
    this.#target = target
    await this.#state.select(wire)
    if (isInTransaction) this.#state.note([Buffer.from('MULTI')], await wire.call('MULTI'))
    if (this.#notation === 'terminal') say(`-> Redirected to ${this.endpoint}`)
    return true
  }

  async #ask(words: readonly Buffer[], redirects = 0): Promise<Outcome> {
    const wire = await this.connect()
    const wasOpen = wire.isOpen
    const waiting = mayWait(words) && !this.#state.isInTransaction ? new AbortController() : undefined
    this.#listening = waiting
    try {
      const reply = await (waiting === undefined ? wire.request(words) : wire.wait(words, waiting.signal))
      this.#state.note(words, reply)
      this.#show(words, reply)
      return 'done'
    } catch (error) {
      if (waiting?.signal.aborted === true) return 'done'
      // A server confirms SHUTDOWN by closing the connection.
      if (commandName(words) === 'SHUTDOWN' && wasOpen && codeOf(error) === 'ERR_CLOSED') {
        this.#lose()
        return 'done'
      }
      if (!isReplyError(error)) throw error
      if (error.word === 'MOVED' && redirects < redirectsMax && (await this.#follow(error.message)))
        return await this.#ask(words, redirects + 1)
      this.#state.note(words, undefined)
      this.#show(words, new ReplyError(`${error.word} ${error.message}`))
      const meant = suggestionFor(words, error.message)
      if (meant !== undefined) say(`Did you mean ${meant}?`)
      return 'failed'
    } finally {
      this.#listening = undefined
      if (waiting?.signal.aborted === true) this.#wire = undefined
    }
  }

  /** Prints the messages that follow a request. This uses up the connection, so the next line gets a new one. */
  async #listen(words: readonly Buffer[], redirects = 0): Promise<Outcome> {
    const listening = new AbortController()
    const isEndless = streaming.test(commandName(words))
    const countMax = isEndless ? Number.POSITIVE_INFINITY : Math.max(words.length - 1, 1)
    let count = 0
    let refusal: ReplyError | undefined
    const onMessage = (message: ReplyValue): void => {
      if (message instanceof ReplyError) refusal = message
      else {
        if (count === 0 && isEndless && this.#notation === 'terminal') say('Reading messages... (press Ctrl-C to quit)')
        this.#show(words, message)
      }
      if (++count === countMax || refusal !== undefined) listening.abort()
    }
    this.#listening = listening
    try {
      const wire = await this.connect()
      this.#wire = undefined
      await wire.listen(words, onMessage, listening.signal)
    } finally {
      this.#listening = undefined
    }
    if (refusal === undefined) return 'done'
    if (refusal.code === 'MOVED' && redirects < redirectsMax && (await this.#follow(refusal.message)))
      return this.#listen(words, redirects + 1)
    this.#show(words, refusal)
    return 'failed'
  }

  #lose(): void {
    void this.#wire?.close()
    this.#wire = undefined
    this.#isLost = true
    this.#state.isInTransaction = false
  }

  #show(request: readonly Buffer[], reply: ReplyValue): void {
    if (this.#notation === 'json') printJson(replyJson(reply))
    else print((reportLines(request, reply) ?? replyLines(reply, this.#notation === 'terminal')).join('\n'))
  }

  #fail(sentence: string): Outcome {
    say(sentence)
    return 'failed'
  }

  #help(name: string): Outcome {
    if (name === '') {
      for (const line of overview()) print(line)
      return 'done'
    }
    const [first = '', second] = name.split(' ')
    const container = commands.get(first)
    const command = second === undefined ? container : container?.subcommands?.get(second)
    const lineUsage = lineCommands.get(name)?.usage
    if (command === undefined && lineUsage !== undefined) {
      print(`${lineUsage}\n  A command of the line protocol.`)
      return 'done'
    }
    if (command === undefined) {
      const meant = closest(name, allNames)
      return this.#fail(`There is no command ${name}.${meant === undefined ? '' : ` Did you mean ${meant}?`}`)
    }
    print(`${command.name} ${command.usage ?? ''}`.trimEnd())
    print(`  ${command.summary}`)
    for (const each of command.subcommands?.values() ?? []) print(`  ${each.name} ${each.usage ?? ''}`.trimEnd())
    return 'done'
  }

  /** The completions of a line, and the part of the line that they replace. */
  async complete(line: string): Promise<[found: string[], part: string]> {
    const part = /\S*$/.exec(line)?.[0] ?? ''
    const isFirst = line.trimStart() === part
    if (isFirst) {
      const names = allNames.filter((name) => name.startsWith(part.toUpperCase()))
      return [part === part.toUpperCase() ? names : names.map((name) => name.toLowerCase()), part]
    }
    if (/["'\\]/.test(part) || part === '' || this.#state.isInTransaction) return [[], part]
    return [await this.#keysWithPrefix(part).catch(() => []), part]
  }

  async #keysWithPrefix(text: string): Promise<string[]> {
    const start = Buffer.from(text)
    const wire = await this.connect()
    const words = [start, prefixEnd(start) ?? noBytes, 'KEYS', 'COUNT', completionsMax]
    const server = { ...this.#target, database: this.#state.database }
    const [, ...items] = await withPages(wire, server, (askPage) => askPage(...words))
    const keys = items.map((item): unknown => (Array.isArray(item) ? item[0] : item))
    return keys.flatMap((key) => (Buffer.isBuffer(key) && !/[\s"'\\]/.test(printable(key)) ? key.toString() : []))
  }
}

function mayWait([name, ...args]: readonly Buffer[]): boolean {
  const command = commands.get(String(name).toUpperCase())
  return command !== undefined && acceptsCount(command, args) && command.blocking?.timeoutOf(args) !== undefined
}

/** The command that was probably meant, if the error says that the server does not know it. */
function suggestionFor(words: readonly Buffer[], error: string): string | undefined {
  const [name = '', second = ''] = words.slice(0, 2).map((word) => word.toString().toUpperCase())
  if (error.includes('with args beginning with')) return closest(name, allNames)
  if (!error.includes('unknown subcommand')) return undefined
  const meant = closest(second, [...(commands.get(name)?.subcommands?.keys() ?? [])])
  return meant && `${name} ${meant}`
}

/** Prefers a name with the same letters: among short names, many are as few edits away as two swapped letters. */
function closest(word: string, names: readonly string[]): string | undefined {
  const letters = (text: string): string => [...text].sort().join('')
  return (
    nearest(
      word,
      names.filter((name) => letters(name) === letters(word))
    ) ?? nearest(word, names)
  )
}

function overview(): string[] {
  const groups = new Map<string, string[]>()
  for (const { name, group } of commands.values()) groups.set(group, [...(groups.get(group) ?? []), name])
  const lines = [...groups].map(([group, names]) => `${group.padEnd(13)} ${names.sort().join(' ')}`)
  return [...lines, 'help <command> explains a command; quote words that contain spaces; exit ends the shell']
}
