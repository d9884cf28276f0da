// Writers: the writers of all groups of the target, and which of them gets a command.

import { type CommandRequest, keysOf, wordOf } from '../../../../base/protocol/description.ts'
import { parseSlots, sizeOf } from '../../../../base/topology/shards/slot-set.ts'
import { slotCount, slotOf } from '../../../../base/topology/slots.ts'
import { isReplyError } from '../../../../cli/connection/wire.ts'
import { commands } from '../../../../core/commands/table.ts'
import { commandsBySlot } from '../../read-redis.ts'
import { loadOf } from '../../targets/target.ts'
import { type Attempt, Restart } from './attempt.ts'
import type { Position } from './masters.ts'
import { refusalOf } from './requests.ts'
import type { State, Writer } from './writer.ts'

export interface Routed {
  readonly writer: Writer
  readonly database: number
  readonly request: CommandRequest
}

export const forAllKeys: ReadonlySet<string> = new Set(['FLUSHALL', 'FLUSHDB', 'SWAPDB'])

export class Writers {
  readonly all: readonly Writer[]
  readonly #bySlot = new Array<Writer | undefined>(slotCount)
  readonly #attempt: Attempt

  constructor(all: readonly Writer[], attempt: Attempt) {
    this.all = all
    this.#attempt = attempt
    let claimed = 0
    for (const writer of all) {
      const slots = parseSlots(writer.record.slots)
      for (const [first, last] of slots) this.#bySlot.fill(writer, first, last + 1)
      claimed += sizeOf(slots)
    }
    if (claimed !== slotCount || this.#bySlot.includes(undefined))
      throw new Restart('slots of the target are moving', { needsCopy: false })
  }

  get hasRoom(): boolean {
    return this.all.every(({ hasRoom }) => hasRoom)
  }

  ownerOf(key: Uint8Array): Writer {
    return this.#bySlot[this.all.length === 1 ? 0 : slotOf(key)] as Writer
  }

  route(database: number, request: CommandRequest): Routed[] {
    const { name } = request
    if (this.all.length === 1 || forAllKeys.has(name)) return this.all.map((writer) => ({ writer, database, request }))
    const owner = this.#ownerOfAll(request)
    if (owner !== undefined) return [{ writer: owner, database, request }]
    return [...commandsBySlot({ line: 0, words: [Buffer.from(name), ...request.args] }).values()].map((words) => {
      const part = { name, args: words.slice(1) }
      const writer = this.#ownerOfAll(part)
      if (writer === undefined) throw refusalOf(request, 'its keys are on different shards; give them one hash tag')
      return { writer, database, request: part }
    })
  }

  /** Resolves when all groups have stored all commands and the new state. */
  async enter(phase: State['phase'], positions: Readonly<Record<string, Position>> = {}): Promise<void> {
    for (const writer of this.all) {
      writer.state = { phase, stamp: writer.record.stamp, positions: { ...positions } }
      writer.commit()
    }
    await this.#attempt.until(() => this.all.every(({ isIdle }) => isIdle))
  }

  /** FUNCTION cannot be a part of a batch. It is sent before its offset is stored, in a form that may be repeated. */
  async changeFunctions(request: CommandRequest): Promise<void> {
    const { args } = request
    const [word, last] = [args[0], args.at(-1)].map((one) => one && wordOf(one))
    let words: (string | Buffer)[] = ['FUNCTION', ...args]
    if (word === 'LOAD') words = loadOf(args.at(-1) as Buffer)
    else if (word === 'RESTORE' && last !== 'FLUSH') words = [...words.slice(0, 3), 'REPLACE']
    const explain = (error: unknown): void => {
      if (!isReplyError(error) || error.word !== 'ERR') throw error
      if (error.message !== 'Library not found') throw refusalOf(request, error.message)
    }
    for (const { group } of this.all) await group.use((wire) => wire.request(words).catch(explain))
  }

  /** For a command that varve lacks it is any writer, whose server then gives the reason. */
  #ownerOfAll({ name, args }: CommandRequest): Writer | undefined {
    const found = commands.get(name)
    const command = (args[0] && found?.subcommands?.get(wordOf(args[0]))) ?? found
    const keys = command === undefined ? args.slice(0, 1) : keysOf(command, args)
    const [first = this.all[0], ...others] = keys.map((key) => this.ownerOf(key))
    return others.every((other) => other === first) ? first : undefined
  }
}
