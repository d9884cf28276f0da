// MIGRATE: moves keys to another varve or Redis server by RESTORE. Other clients are served meanwhile, so a key is
// deleted only if it still has the entry that was sent. The server connects to an address that the client names, so the
// command is for administrators. It is not forwarded: the address may mean another machine at the leader, and the
// command may take longer than a follower waits.

import { connect, type Socket } from 'node:net'
import { collectionOf, deleteAllSubkeys, fetched, idOf, keyExpiryOf } from '../../../../lib/internal/collections.ts'
import { resolvedSocket } from '../../../../lib/internal/names.ts'
import { bareHost } from '../../../base/net/addresses.ts'
import { withKeepAlive } from '../../../base/net/keep-alive.ts'
import { type Arguments, argument, shownText } from '../../../base/protocol/description.ts'
import { errorReply, ok, type Reply } from '../../../base/protocol/reply.ts'
import { encodeRequest, type RequestArgument } from '../../../base/protocol/resp-requests.ts'
import { PinnedDatabase } from '../../store/reading.ts'
import { ownershipIn } from '../../store/shard-state.ts'
import { type DecisionView, type Entry, StoreError, systemDatabase } from '../../store/store.ts'
import { trueTime } from '../../store/true-times.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { notANumber, syntaxError } from '../base/arguments.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { CommandRefusal } from '../base/keyspace.ts'
import { wholeNumberOf } from '../base/number.ts'
import { checkKeys, pastFence, SlotError } from '../base/slots.ts'
import { valueBytesMax } from '../base/strings.ts'
import { encodeDump } from './dump-format.ts'

class TargetError extends Error {
  readonly code: 'ERR' | 'IOERR'

  constructor(code: 'ERR' | 'IOERR', message: string) {
    super(message)
    this.code = code
  }
}

const lineLengthMax = 4_096

/** The connection of MIGRATE to the other server. All its requests have replies of one line. */
export class MigrateTarget {
  readonly #socket: Socket
  readonly #chunks: AsyncIterator<string>
  readonly #timeoutMs: number

  constructor(host: string, port: number, timeoutMs: number) {
    const dialled = resolvedSocket(host, (lookup) => connect({ ...lookup, host: bareHost(host), port, noDelay: true }))
    const socket = withKeepAlive(dialled).setEncoding('latin1')
    // The iterator reports errors.
    socket.on('error', () => {}).on('timeout', () => socket.destroy(new Error(`no answer within ${timeoutMs} ms`)))
    this.#socket = socket
    this.#chunks = socket[Symbol.asyncIterator]()
    this.#timeoutMs = timeoutMs
  }

  /** Rejects with a TargetError unless the reply is OK. */
  async call(...args: readonly RequestArgument[]): Promise<void> {
    this.#socket.setTimeout(this.#timeoutMs).write(encodeRequest(args))
    const line = await this.#readLine().catch((error: Error) => {
      throw new TargetError('IOERR', `error or timeout reading from target instance: ${error.message}`)
    })
    this.#socket.setTimeout(0)
    if (line.startsWith('-')) throw new TargetError('ERR', `Target instance replied with error: ${line.slice(1)}`)
    if (line !== '+OK') throw new TargetError('IOERR', 'the target instance does not speak the Redis protocol')
  }

  close(): void {
    this.#socket.destroy()
  }

  async #readLine(): Promise<string> {
    let text = ''
    while (!text.includes('\n') && text.length < lineLengthMax) {
      const { done, value } = await this.#chunks.next()
      if (done) throw new Error('the connection has ended')
      text += value
    }
    return text.slice(0, lineLengthMax).split(/[\r\n]/, 1)[0] ?? ''
  }
}

interface Options {
  readonly keys: Arguments
  readonly login: Arguments
  readonly words: ReadonlySet<string>
}

interface Migration extends Options {
  readonly host: string
  readonly port: number
  readonly database: number
  readonly timeoutMs: number
}

export const migrate: Command = {
  name: 'MIGRATE',
  arity: -6,
  flags: ['write', 'admin', 'dangerous', 'secret', 'local', 'alone', 'allow_oom'],
  keyFlags: ['RW access delete'],
  keysIn: (args) => {
    const options = optionsOf(args)
    return 'kind' in options ? [] : options.keys
  },
  group: 'generic',
  summary: 'Moves keys to another server.',
  usage: 'host port key database timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password] [KEYS key ...]',
  serve: (caller, args) => {
    const migration = parse(args)
    return 'kind' in migration ? migration : run(migration, caller)
  }
}

function optionsOf(args: Arguments): Options | Reply {
  const words = new Set<string>()
  let login: Arguments = []
  for (const reader = new ArgumentReader(args, 5); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'KEYS') {
      if (argument(args, 2).length === 0) return { keys: reader.list(reader.left), login, words }
      return errorReply('When using MIGRATE KEYS option, the key argument must be set to the empty string')
    }
    if (option === 'AUTH' && reader.left >= 1) login = reader.list(1)
    else if (option === 'AUTH2' && reader.left >= 2) login = reader.list(2)
    else if (option === 'COPY' || option === 'REPLACE') words.add(option)
    else return syntaxError
  }
  return { keys: [argument(args, 2)], login, words }
}

function parse(args: Arguments): Migration | Reply {
  const options = optionsOf(args)
  if ('kind' in options) return options
  const [port = 0, database = 0, ms = 0] = [1, 3, 4].map((i) => Number(wholeNumberOf(argument(args, i))))
  if (!(port >= 1 && port <= 65_535) || Number.isNaN(database + ms)) return notANumber
  const host = argument(args, 0).toString('latin1', 0, 256)
  if (!/^[\w.:%-]{1,255}$/.test(host)) return errorReply('the host must be a name or an IP address')
  return { ...options, host, port, database, timeoutMs: ms <= 0 ? 1_000 : Math.min(ms, 2 ** 31 - 1) }
}

async function run({ host, port, timeoutMs, database, keys, login, words }: Migration, caller: Caller): Promise<Reply> {
  const { store } = caller.server
  let target: MigrateTarget | undefined
  let firstRefusal: Reply | undefined
  try {
    for (const key of keys) {
      // A decision fails on a follower, before anything is sent.
      const nowMs = await store.decide({ keys: [], decide: (view) => view.nowMs })
      // A decision could see an entry that is not written yet, and has no sequence of its own.
      const dumped = await pastFence(caller, () => dumpOf(key, key === keys[0] ? keys : [key], caller))
      if (dumped === undefined) continue
      const { entry, expiresAt, payload } = dumped
      if (target === undefined) {
        target = new MigrateTarget(host, port, timeoutMs)
        if (login.length > 0) await target.call('AUTH', ...login)
        await target.call('SELECT', String(database))
      }
      const ttlMs = expiresAt === undefined ? 0 : Math.max(1, expiresAt - nowMs)
      const replace = words.has('REPLACE') ? ['REPLACE'] : []
      const refusal = await target
        .call('RESTORE', key, String(ttlMs), payload, ...replace)
        .then(() => undefined, refusalOf)
      firstRefusal ??= refusal
      const removed =
        words.has('COPY') || refusal !== undefined ? ok : await pastFence(caller, () => remove(key, entry, caller))
      if (removed !== ok) return removed
    }
    return target === undefined ? { kind: 'simple', text: 'NOKEY' } : (firstRefusal ?? ok)
  } catch (error) {
    if (error instanceof CommandRefusal) return error.reply
    if (error instanceof TargetError) return errorReply(error.message, error.code)
    if (target === undefined || !(error instanceof StoreError || error instanceof SlotError)) throw error
    // The usual reply would claim that nothing has happened.
    return errorReply(`MIGRATE stopped after it had sent keys: ${error.message}`)
  } finally {
    target?.close()
  }
}

/** As in Redis, the other keys still move when the target refuses one. */
function refusalOf(error: unknown): Reply {
  if (error instanceof TargetError && error.code === 'ERR') return errorReply(error.message)
  throw error
}

/** A shard has to serve all `checked` keys. */
async function dumpOf(
  key: Buffer,
  checked: Arguments,
  caller: Caller
): Promise<{ entry: Entry; expiresAt: number | undefined; payload: Buffer } | undefined> {
  const pinned = new PinnedDatabase(caller.server.store.reads, caller.database)
  try {
    checkKeys(checked, await pinned.ownership(), caller)
    return await pinned.run(function* (store) {
      const entry = yield* fetched(store, () => store.get(key))
      const collection = yield* fetched(store, () => collectionOf(store, key, entry))
      return (
        entry && {
          entry,
          expiresAt: yield* fetched(store, () => trueTime(store, keyExpiryOf(entry), 'key')),
          payload: yield* encodeDump(collection ?? entry.value, valueBytesMax(caller))
        }
      )
    })
  } finally {
    await pinned.close()
  }
}

async function remove(key: Buffer, { sequence, value, isTyped }: Entry, caller: Caller): Promise<Reply> {
  const { server, database } = caller
  const id = isTyped === true ? idOf(value) : undefined
  const decide = (view: DecisionView): boolean => {
    checkKeys([key], ownershipIn(view.workspace), caller)
    if (view.get(key)?.sequence !== sequence) return false
    view.del(key)
    if (id !== undefined) {
      const subkeys = view.in(systemDatabase)
      deleteAllSubkeys(
        { deleteSubkeys: (range) => subkeys.deleteRange(range), delSubkey: (subkey) => subkeys.del(subkey) },
        id
      )
    }
    server.activity.notifications.notified('del', key, {
      database,
      afterWrite: (call) => view.workspace.afterWrite(call)
    })
    return true
  }
  if (!(await server.store.decide({ database, keys: [key], decide })))
    return errorReply(`the key '${shownText(key, 128)}' changed during MIGRATE, and the target has its earlier value`)
  return ok
}
