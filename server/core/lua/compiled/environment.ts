// Environment: the globals of compiled scripts, and the state of their libraries during a run. It has the part of
// ../prelude.ts that is in the subset.

import { bytesOfDigits, bytesOfText } from '../../../base/protocol/number-text.ts'
import { ok, type Reply } from '../../../base/protocol/reply.ts'
import type { CommandName, Host, HostRequest, Invocation } from '../host.ts'
import { bit } from '../libraries/bit.ts'
import { Cjson } from '../libraries/cjson.ts'
import { cmsgpack } from '../libraries/cmsgpack.ts'
import { RedisLibrary, type WordReader } from '../libraries/redis.ts'
import { format, os, Random, tonumber } from '../libraries/standard.ts'
import { struct } from '../libraries/struct.ts'
import { ResultReader } from '../replies.ts'
import type { Library, Scalar, Stack } from '../stack.ts'
import { argumentText } from '../words.ts'
import { base, math, string, table } from './builtins.ts'
import { Builtin, Closure, type Code, call, Frame, pcall } from './calls.ts'
import { burn, burnBytes } from './fuel.ts'
import { Namespace } from './operators.ts'
import { Table } from './table.ts'
import { ValueStack } from './value-stack.ts'
import { Bytes, type Value } from './values.ts'

/** The places of KEYS and ARGV among the globals. */
const places = { keys: 0, args: 1 }

const builtinsOf = (library: Library<ValueStack>): [string, Value][] =>
  Object.entries(library).map(([name, run]) => [name, new Builtin(run)])

const namespaceOf = (library: Library<ValueStack>, constants: Record<string, Scalar> = {}): Namespace =>
  new Namespace(new Map([...builtinsOf(library), ...Object.entries(constants)]))

function listOf(words: readonly Buffer[]): Table {
  const list = new Table(words.length, 0)
  for (let i = 0; i < words.length; i++) {
    const item = new Bytes(words[i] as Buffer)
    burnBytes(item.length)
    list.array[i] = item
  }
  return list
}

export class Environment {
  /** The names of the globals, in the order of their values in `globals`. */
  readonly names = ['KEYS', 'ARGV']
  readonly globals: Value[] = [undefined, undefined]
  readonly strings = namespaceOf({ ...string, format })
  readonly #stack = new ValueStack()
  readonly #redis = new RedisLibrary(new ValueWords())
  readonly #cjson = new Cjson()
  readonly #random = new Random()

  constructor() {
    const redisConstants = { LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3, REPL_ALL: 3 }
    const others = {
      pcall,
      redis: namespaceOf(this.#redis.functions, redisConstants),
      cjson: namespaceOf(this.#cjson.functions, { null: null }),
      math: namespaceOf({ ...math, ...this.#random.functions }, { huge: Number.POSITIVE_INFINITY, pi: Math.PI }),
      string: this.strings,
      table: namespaceOf(table),
      cmsgpack: namespaceOf(cmsgpack),
      struct: namespaceOf(struct),
      os: namespaceOf(os),
      bit: namespaceOf(bit)
    }
    for (const [name, value] of [...builtinsOf({ ...base, tonumber }), ...Object.entries(others)]) {
      this.names.push(name)
      this.globals.push(value)
    }
  }

  /** Throws `outsideSubset`, and what `host` throws. REQUIRES: the code was compiled for this environment. */
  run(code: Code, invocation: Invocation, host: Host): Reply {
    try {
      const frame = this.#begin(code, invocation, host)
      call(frame, 0, 0, 1)
      return this.#resultOf(frame, invocation)
    } finally {
      this.#end()
    }
  }

  /** Runs like `run`, but yields each request for its reply. REQUIRES: no other run begins here until it has ended. */
  *runInSteps(code: Code, invocation: Invocation): Generator<HostRequest, Reply, Reply | undefined> {
    const stack = this.#stack
    let request: HostRequest | undefined
    let reply: Reply | undefined
    const host: Host = (asked) => {
      const known = reply
      request = asked
      reply = undefined
      stack.isSuspended = known === undefined
      return known ?? ok
    }
    try {
      const frame = this.#begin(code, invocation, host)
      while (!call(frame, 0, 0, 1)) reply = (yield request as HostRequest) ?? ok
      return this.#resultOf(frame, invocation)
    } finally {
      stack.isSuspended = false
      this.#end()
    }
  }

  /** Returns a frame whose first register holds the script. */
  #begin(code: Code, { keys, args }: Invocation, host: Host): Frame {
    this.#redis.reset(host)
    this.#cjson.reset()
    this.#random.reset()
    this.globals[places.keys] = listOf(keys)
    this.globals[places.args] = listOf(args)
    return new Frame([new Closure(code, undefined)], this.#stack)
  }

  #resultOf({ registers }: Frame, { version }: Invocation): Reply {
    return new ResultReader(this.#stack, version, this.#redis.version).at(registers[0])
  }

  #end(): void {
    this.#redis.reset()
    this.globals[places.keys] = this.globals[places.args] = undefined
    this.#stack.clear()
  }
}

const keptCount = 256
/** The length up to which a loop copies a string faster than a native call does. */
const shortBytes = 32

/** Converts the arguments of `redis.call` to buffers. It reuses those of strings and of recent numbers. */
class ValueWords implements WordReader {
  /** The recent numbers. `#digits` has the buffer of each at the same index. */
  readonly #numbers = new Float64Array(keptCount).fill(Number.NaN)
  readonly #digits: Buffer[] = new Array<Buffer>(keptCount).fill(Buffer.alloc(0))

  at(_stack: Stack, slot: Value): Buffer | undefined {
    if (slot instanceof Bytes) {
      burnBytes(slot.length)
      return slot.buffer
    }
    if (typeof slot === 'number') return this.#digitsOf(slot)
    if (typeof slot !== 'string') return undefined
    burnBytes(512 + slot.length)
    return slot.length > shortBytes ? Buffer.from(slot, 'latin1') : bytesOfText(slot)
  }

  nameAt(stack: Stack, slot: Value): CommandName | undefined {
    const buffer = this.at(stack, slot)
    return slot instanceof Bytes ? slot : buffer && new Bytes(buffer)
  }

  #digitsOf(number: number): Buffer {
    const place = number & (keptCount - 1)
    burn(2)
    if (!Object.is(this.#numbers[place], number)) {
      burn(Number.isSafeInteger(number) ? 20 : 200)
      this.#numbers[place] = number
      this.#digits[place] =
        number > 0 && Number.isSafeInteger(number) ? bytesOfDigits(number) : bytesOfText(argumentText(number))
    }
    return this.#digits[place] as Buffer
  }
}
