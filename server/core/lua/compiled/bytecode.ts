// Reads what `string.dump` of Lua 5.1 writes. The bytes come from the sandbox's compiler, never from a client.
//
//   chunk     = header(12) function
//   function  = string(source) int(first line) int(last line) byte(upvalues) byte(parameters) byte(vararg flags)
//               byte(registers) list(instruction) list(constant) list(function) list(int) list(string int int) list(string)
//   list(x)   = int(count) *x                  an int and an instruction have 4 bytes, little-endian
//   string    = int(length + 1) *byte 0        or int(0), if there is none
//   constant  = 0 / 1 byte / 3 double / 4 string
import { type Scalar, types } from '../stack.ts'

/** The operations of Lua's virtual machine, in the order of their opcodes. */
const operations = [
  ...['move', 'loadConstant', 'loadBoolean', 'loadNil', 'getUpvalue', 'getGlobal', 'getTable', 'setGlobal'],
  ...['setUpvalue', 'setTable', 'newTable', 'self', 'add', 'subtract', 'multiply', 'divide', 'modulo', 'power'],
  ...['negate', 'not', 'length', 'concat', 'jump', 'equal', 'less', 'lessOrEqual', 'test', 'testSet', 'call'],
  ...['tailCall', 'return', 'forLoop', 'forPrepare', 'iterate', 'setList', 'close', 'closure', 'vararg']
] as const

export type Operation = (typeof operations)[number]

/** A decoded instruction. Its operands have the names that they have in lopcodes.h of Lua. */
export interface Instruction {
  readonly operation: Operation
  readonly a: number
  readonly b: number
  readonly c: number
  /** The bits of `b` and `c`, read as one operand. */
  readonly bx: number
  /** The position of the following instruction. */
  readonly next: number
  /** The position to which the instruction leads, if it is a jump. */
  readonly target: number
}

export interface Prototype {
  readonly upvalueCount: number
  readonly parameterCount: number
  readonly isVararg: boolean
  /** Whether the function expects its further arguments in the table `arg`, as in Lua 5.0. */
  readonly needsArg: boolean
  readonly registerCount: number
  readonly code: readonly Instruction[]
  readonly constants: readonly Scalar[]
  readonly children: readonly Prototype[]
}

const headerBytes = 12
const jumpBias = 131_071

export const prototypeOf = (bytecode: string): Prototype => new Reader(bytecode).prototype()

function instructionOf(word: number, position: number): Instruction {
  const bx = word >>> 14
  const next = position + 1
  // The word after the `setList` of a huge constructor is a plain number. It never runs.
  const operation = operations[word & 0x3f] ?? 'close'
  return { operation, a: (word >>> 6) & 0xff, b: bx >>> 9, c: bx & 0x1ff, bx, next, target: next + bx - jumpBias }
}

class Reader {
  readonly #bytes: Buffer
  #at = headerBytes

  constructor(bytecode: string) {
    this.#bytes = Buffer.from(bytecode, 'latin1')
  }

  prototype(): Prototype {
    this.#string()
    this.#skip(8)
    const upvalueCount = this.#byte()
    const parameterCount = this.#byte()
    const flags = this.#byte()
    const registerCount = this.#byte()
    const code = this.#list((position) => instructionOf(this.#int(), position))
    const constants = this.#list(() => this.#constant())
    const children = this.#list(() => this.prototype())
    // The rest has lines and names for the texts of errors.
    this.#skip(4 * this.#int())
    this.#list(() => this.#skip(this.#int() + 8))
    this.#list(() => this.#skip(this.#int()))
    const isVararg = (flags & 2) !== 0
    const needsArg = (flags & 4) !== 0
    return { upvalueCount, parameterCount, isVararg, needsArg, registerCount, code, constants, children }
  }

  #constant(): Scalar {
    const type = this.#byte()
    if (type === types.boolean) return this.#byte() !== 0
    if (type === types.number) return this.#bytes.readDoubleLE(this.#skip(8))
    return type === types.string ? this.#string() : undefined
  }

  #string(): string {
    const start = this.#skip(this.#int())
    return this.#bytes.toString('latin1', start, this.#at - 1)
  }

  #list<Item>(read: (index: number) => Item): Item[] {
    const items: Item[] = []
    for (let count = this.#int(); items.length < count;) items.push(read(items.length))
    return items
  }

  #int(): number {
    return this.#bytes.readInt32LE(this.#skip(4))
  }

  #byte(): number {
    return this.#bytes.readUInt8(this.#skip(1))
  }

  #skip(length: number): number {
    this.#at += length
    return this.#at - length
  }
}
