// Scratch: a server without connections on an encrypted database in a temporary directory, which executes the commands of an
// append-only file. The clock of its database stands at the beginning of 1970, so nothing expires in it.

import { tmpdir } from 'node:os'
import { type Database, open } from '../../../../../lib/index.ts'
import { throwawayKey } from '../../../../../lib/internal/tools.ts'
import type { Arguments, CommandRequest } from '../../../../base/protocol/description.ts'
import type { Reply } from '../../../../base/protocol/reply.ts'
import { Caller } from '../../../../core/commands/base/caller.ts'
import type { AdmittedRequest, Command } from '../../../../core/commands/base/command.ts'
import {
  CommandRefusal,
  isSteps,
  type Keyspace,
  type ReplyOrSteps,
  type Steps
} from '../../../../core/commands/base/keyspace.ts'
import { admit } from '../../../../core/execute/admit.ts'
import { dispatch, joins } from '../../../../core/execute/dispatch.ts'
import { DatabaseStore } from '../../../../core/store/stand-alone.ts'
import { Server } from '../../../../start/server.ts'
import { type CommandDirectory, commandDirectory } from '../../../../tooling/local/temporary-directory.ts'
import { codeOf, type Exit, exit, exitCodes, isExit, messageOf } from '../../../../tooling/terminal/exit.ts'
import { scratchCommands } from './commands.ts'
import { passMark } from './marks.ts'
import { scratchTimeMs } from './translate.ts'

/** The errors that follow from the data. Redis meets them too, and goes on loading. */
export const failsInRedisToo = (reply: Extract<Reply, { kind: 'error' }>): boolean =>
  ['WRONGTYPE', 'NOGROUP', 'BUSYGROUP', 'BUSYKEY'].includes(reply.code) ||
  /^(no such key|Library not found|index out of range|(hash )?value is not a|increment (or|would)|The ID specified in|The XGROUP subcommand requires)/.test(
    reply.message
  )

/** Any other error ends its job, so that the keys can be marked before the next command runs. */
function checked(reply: Reply): Reply {
  if (reply.kind === 'error' && !failsInRedisToo(reply)) throw new Error(reply.message)
  return reply
}

export function scratchFault(error: unknown): Exit {
  const reason = messageOf(error).replace(/\.$/, '')
  const advice = 'Nothing was written. TMPDIR names another place'
  return exit(exitCodes.failed, `The commands cannot be replayed in ${tmpdir()}: ${reason}. ${advice}.`)
}

export interface ScratchResult {
  readonly database: Database<Buffer, Buffer>
  /** The code of each function library. */
  readonly libraries: readonly Buffer[]
  readonly hasMarks: boolean
}

const common = { clock: () => scratchTimeMs, memoryBytes: 32 * 2 ** 20, memtableBytes: 16 * 2 ** 20 } as const
const asBytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
/** For the result, of which each block is read once. */
const blockCacheBytes = 4 * 2 ** 20
const scriptMs = 60_000

export class Scratch {
  /** Has to be set before the first mark is stored. Until then, commands need not look for one. */
  hasMarks = false
  readonly #directory: CommandDirectory
  readonly #key: Uint8Array
  readonly #store: DatabaseStore
  readonly #server: Server
  readonly #caller: Caller
  #stopped: Promise<void> | undefined
  #result: Database<Buffer, Buffer> | undefined

  private constructor(directory: CommandDirectory, key: Uint8Array, store: DatabaseStore, nowMs: number) {
    this.#key = key
    this.#directory = directory
    this.#store = store
    const commands = this.#guardedAll(scratchCommands)
    this.#server = Server.withoutListener({ store, commands, loadingMs: nowMs, limits: { scriptMs } })
    this.#caller = Caller.detached(this.#server.view, this.#server.view.users.guest)
  }

  /** `nowMs` is the time for commands that need one, such as EXPIRE and XCLAIM. `fill` writes the first keys. */
  static async open(nowMs: number, fill: (database: Database<Buffer, Buffer>) => Promise<void>): Promise<Scratch> {
    let directory: CommandDirectory | undefined
    try {
      directory = await commandDirectory()
      const options = { ...common, durability: 'os', encryptionKey: throwawayKey() } as const
      const database = await open(directory.path, { ...options, ...asBytes })
      await fill(database).finally(() => database.close())
      return new Scratch(directory, options.encryptionKey, await DatabaseStore.open(directory.path, options), nowMs)
    } catch (error) {
      directory?.remove()
      throw isExit(error) || codeOf(error) === '' ? error : scratchFault(error)
    }
  }

  admit(request: CommandRequest): AdmittedRequest {
    return admit(request, this.#caller, 'resp')
  }

  /** Executes the first requests, at least one. An error that Redis would not meet is the last reply. */
  async execute(database: number, requests: readonly AdmittedRequest[]): Promise<readonly Reply[]> {
    const first = requests[0] as AdmittedRequest
    const end = requests.findIndex((next, at) => at > 0 && (first.kind === 'answered' || !joins(first, next)))
    this.#caller.database = database
    return await dispatch(end < 0 ? requests : requests.slice(0, end), this.#caller)
  }

  /** Ends the replay. The server stops, so that the target can have its memory. */
  async finish(): Promise<ScratchResult> {
    const libraries = await this.#server.view.scripts.lua.libraries.list()
    await this.#stop()
    this.#result = await open(this.#directory.path, {
      ...common,
      ...asBytes,
      readOnly: true,
      blockCacheBytes,
      encryptionKey: this.#key
    })
    const codes = libraries.map(({ code }) => Buffer.from(code, 'latin1'))
    return { database: this.#result, libraries: codes, hasMarks: this.hasMarks }
  }

  async close(): Promise<void> {
    try {
      await this.#stop()
      await this.#result?.close()
    } finally {
      this.#directory.remove()
    }
  }

  #stop(): Promise<void> {
    this.#stopped ??= this.#server.stop().then(() => this.#store.close())
    return this.#stopped
  }

  #guardedAll(table: ReadonlyMap<string, Command>): ReadonlyMap<string, Command> {
    return new Map([...table].map(([name, command]) => [name, this.#guarded(command)]))
  }

  /** As in Redis, no command waits. */
  #guarded({ blocking: _, ...command }: Command): Command {
    const { run, subcommands } = command
    if (subcommands !== undefined) return { ...command, subcommands: this.#guardedAll(subcommands) }
    if (run === undefined) return command
    function* withMarks(db: Keyspace, args: Arguments): Steps<Reply> {
      const outcome = (yield* passMark(db, command, args)) ?? (run as NonNullable<typeof run>)(db, args)
      return isSteps(outcome) ? yield* outcome : outcome
    }
    const attempt = (db: Keyspace, args: Arguments): ReplyOrSteps => (this.hasMarks ? withMarks : run)(db, args)
    return { ...command, run: (db, args) => (db.isInScript ? attempt(db, args) : checking(() => attempt(db, args))) }
  }
}

function checking(attempt: () => ReplyOrSteps): ReplyOrSteps {
  try {
    const outcome = attempt()
    return isSteps(outcome) ? checkingSteps(outcome) : checked(outcome)
  } catch (error) {
    return checkedRefusal(error)
  }
}

function* checkingSteps(steps: Steps<Reply>): Steps<Reply> {
  try {
    return checked(yield* steps)
  } catch (error) {
    return checkedRefusal(error)
  }
}

function checkedRefusal(error: unknown): Reply {
  if (error instanceof CommandRefusal) return checked(error.reply)
  throw error
}
