// Compiles the bytecode of a script to closures and inline instructions (calls.ts). No source text is generated. An
// instruction outside of the subset gives a run up only if the run reaches it. `r` is the array of registers.
import { ownCopy } from '../../../../lib/internal/base.ts'
import type { Scalar } from '../stack.ts'
import { type Instruction, type Operation, type Prototype, prototypeOf } from './bytecode.ts'
import { all, type Code, call, callOperand, type Frame, inline, notInline, type Step, suspended } from './calls.ts'
import type { Environment } from './environment.ts'
import { burn, giveUp } from './fuel.ts'
import { areEqual, concat, index, isLess, keyOf, lengthOf, modulo, Namespace, power, tableOf } from './operators.ts'
import { hashOfText, Table } from './table.ts'
import { Bytes, isTrue, numberOf, textOf, type Value, valuesOf, withoutNaN } from './values.ts'

/** The place of an upvalue: a register of an outer function. Distance 1 means the function that contains this one. */
interface Upvalue {
  readonly distance: number
  readonly register: number
}

interface FunctionState {
  readonly prototype: Prototype
  readonly constants: readonly Value[]
  readonly upvalues: readonly Upvalue[]
  /** The inner functions that are compiled so far. */
  readonly children: Code[]
  readonly environment: Environment
  /** The string constants of the whole script. Its functions share them, so that the host gets one buffer for each. */
  readonly strings: Map<string, Bytes>
}

/** Translates one instruction, and returns a step or an inline instruction. */
type Translation = (instruction: Instruction, state: FunctionState) => Step | number

/** The lowest operand that names a constant. Lower operands name registers. */
const firstConstant = 256
/** The number of items of a table constructor that one `setList` stores. */
const itemsPerGroup = 50
/** The longest name for `fieldStep`, which burns no fuel for hashing and comparing it. */
const fieldBytesMax = 64

export const compile = (bytecode: string, environment: Environment): Code =>
  codeOf(prototypeOf(bytecode), [], { environment, strings: new Map() })

function codeOf(
  prototype: Prototype,
  upvalues: Upvalue[],
  script: Pick<FunctionState, 'environment' | 'strings'>
): Code {
  const { environment, strings } = script
  const { code, parameterCount, isVararg, registerCount, needsArg } = prototype
  const constants = valuesOf(prototype.constants.map((constant) => sharedValue(constant, strings)))
  const state: FunctionState = { prototype, constants, upvalues, children: [], environment, strings }
  const isSupported = !needsArg && !code.some(({ operation, c }) => operation === 'setList' && c === 0)
  const translated = isSupported ? code.map((each) => translations[each.operation](each, state)) : [giveUp]
  return {
    inlines: Int32Array.from(translated, (each) => (typeof each === 'number' ? each : notInline)),
    steps: translated.map((each) => (typeof each === 'number' ? undefined : each)),
    constants,
    globals: environment.globals,
    children: state.children,
    upvalueCount: upvalues.length,
    parameterCount,
    isVararg,
    blank: valuesOf(Array(registerCount))
  }
}

function sharedValue(constant: Scalar, strings: Map<string, Bytes>): Value {
  // V8 stores an integer without a box only if it was computed as one.
  if (typeof constant === 'number') return Object.is(constant | 0, constant) ? constant | 0 : constant
  if (typeof constant !== 'string') return constant
  if (!strings.has(constant)) strings.set(constant, new Bytes(ownCopy(Buffer.from(constant, 'latin1')), constant))
  return strings.get(constant)
}

const constantOf = (operand: number, { constants }: FunctionState): Value =>
  operand < firstConstant ? undefined : constants[operand - firstConstant]

const read = (r: readonly Value[], operand: number, constant: Value): Value =>
  operand < firstConstant ? r[operand] : constant

/** Returns the target of the jump that follows each test. The step of the test goes there directly. */
const targetOfTest = ({ next }: Instruction, { prototype }: FunctionState): number =>
  (prototype.code[next] as Instruction).target

function outerRegisters(frame: Frame, distance: number): Value[] {
  let outer = frame.outer as Frame
  burn(distance)
  for (let i = 1; i < distance; i++) outer = outer.outer as Frame
  return outer.registers
}

/** Decodes a size in `newTable`, which Lua stores as a floating-point number of 8 bits. */
const sizeOf = (byte: number): number => (byte < 8 ? byte : ((byte & 7) + 8) * 2 ** ((byte >> 3) - 1))

const unary =
  (operator: (value: Value) => Value): Translation =>
  ({ a, b, next }) =>
  (r) => {
    r[a] = operator(r[b])
    return next
  }

const arithmetic =
  (operator: (left: number, right: number) => number): Translation =>
  ({ a, b, c, next }, state) => {
    const left = constantOf(b, state)
    const right = constantOf(c, state)
    return (r) => {
      r[a] = withoutNaN(operator(numberOf(read(r, b, left)), numberOf(read(r, c, right))))
      return next
    }
  }

const comparison =
  (holds: (left: Value, right: Value) => boolean): Translation =>
  (instruction, state) => {
    const { a, b, c, next } = instruction
    const left = constantOf(b, state)
    const right = constantOf(c, state)
    const target = targetOfTest(instruction, state)
    return (r) => (holds(read(r, b, left), read(r, c, right)) === (a !== 0) ? target : next + 1)
  }

/** Reads a field with a constant name. The members of a library never change, so the step keeps the last one. */
function fieldStep({ a, b, next }: Instruction, key: Bytes, { environment }: FunctionState): Step {
  const hash = hashOfText(key.text)
  let library: Namespace | undefined
  let member: Value
  return (r) => {
    const object = r[b]
    if (object instanceof Table) r[a] = object.field(key.text, hash)
    else if (object === library && library !== undefined) r[a] = member
    else {
      r[a] = member = index(object, key, environment.strings)
      library = object instanceof Namespace ? object : undefined
    }
    return next
  }
}

const translations: Readonly<Record<Operation, Translation>> = {
  move: ({ a, b }) => inline('register', a, b),
  loadConstant: ({ a, bx }) => inline('constant', a, bx),
  loadBoolean:
    ({ a, b, c, next }) =>
    (r) => {
      r[a] = b !== 0
      return c === 0 ? next : next + 1
    },
  loadNil:
    ({ a, b, next }) =>
    (r) => {
      burn((b - a) >> 2)
      for (let i = a; i <= b; i++) r[i] = undefined
      return next
    },
  vararg:
    ({ a, b, next }) =>
    (_, frame) => {
      frame.receive(a, b === 0 ? all : b - 1, frame.rest, 0, frame.rest.length)
      return next
    },

  getGlobal: ({ a, bx }, { constants, environment }) => {
    const place = environment.names.indexOf(textOf(constants[bx]))
    return place < 0 ? giveUp : inline('global', a, place)
  },
  setGlobal: () => giveUp,
  getUpvalue: ({ a, b, next }, { upvalues }) => {
    const { distance, register } = upvalues[b] as Upvalue
    if (distance === 1) return inline('outer', a, register)
    return (r, frame) => {
      r[a] = outerRegisters(frame, distance)[register]
      return next
    }
  },
  setUpvalue: ({ a, b, next }, { upvalues }) => {
    const { distance, register } = upvalues[b] as Upvalue
    return (r, frame) => {
      outerRegisters(frame, distance)[register] = r[a]
      return next
    }
  },
  // One instruction for each upvalue follows this one. It is not executed, but names the variable to capture.
  closure: ({ a, bx, next }, state) => {
    const child = state.prototype.children[bx] as Prototype
    const end = next + child.upvalueCount
    const upvalues = state.prototype.code.slice(next, end).map(({ operation, b }) => {
      const { distance, register } =
        operation === 'move' ? { distance: 0, register: b } : (state.upvalues[b] as Upvalue)
      return { distance: distance + 1, register }
    })
    return inline('child', a, state.children.push(codeOf(child, upvalues, state)) - 1)
  },
  // This ends a block whose variables a closure uses. It gives up, because upvalues cannot leave their registers.
  close: () => giveUp,

  newTable: ({ a, b, c, next }) => {
    const arraySize = sizeOf(b)
    const nodeCount = sizeOf(c)
    return (r) => {
      r[a] = new Table(arraySize, nodeCount)
      return next
    }
  },
  setList:
    ({ a, b, c, next }) =>
    (r, frame) => {
      const table = tableOf(r[a])
      const count = b === 0 ? frame.top - a - 1 : b
      const start = (c - 1) * itemsPerGroup
      burn(count)
      table.growArray(start + count)
      for (let i = 0; i < count; i++) table.array[start + i] = r[a + 1 + i]
      return next
    },
  getTable: (instruction, state) => {
    const { a, b, c, next } = instruction
    const key = constantOf(c, state)
    const { strings } = state.environment
    if (typeof key === 'number' && key >= 1 && (key | 0) === key)
      return (r) => {
        const object = r[b]
        r[a] =
          object instanceof Table && key <= object.array.length ? object.array[key - 1] : index(object, key, strings)
        return next
      }
    if (key instanceof Bytes && key.length <= fieldBytesMax) return fieldStep(instruction, key, state)
    return (r) => {
      r[a] = index(r[b], read(r, c, key), strings)
      return next
    }
  },
  self: ({ a, b, c, next }, state) => {
    const key = constantOf(c, state)
    const { strings } = state.environment
    return (r) => {
      const object = r[b]
      r[a + 1] = object
      r[a] = index(object, read(r, c, key), strings)
      return next
    }
  },
  setTable: ({ a, b, c, next }, state) => {
    const key = constantOf(b, state)
    const value = constantOf(c, state)
    return (r) => {
      tableOf(r[a]).set(keyOf(read(r, b, key)), read(r, c, value))
      return next
    }
  },

  add: arithmetic((left, right) => left + right),
  subtract: arithmetic((left, right) => left - right),
  multiply: arithmetic((left, right) => left * right),
  divide: arithmetic((left, right) => left / right),
  modulo: arithmetic(modulo),
  power: arithmetic(power),
  negate: unary((value) => -numberOf(value)),
  not: unary((value) => !isTrue(value)),
  length: unary(lengthOf),
  concat:
    ({ a, b, c, next }) =>
    (r) => {
      r[a] = concat(r, b, c)
      return next
    },

  equal: comparison(areEqual),
  less: comparison(isLess),
  lessOrEqual: comparison((left, right) => !isLess(right, left)),
  test: (instruction, state) =>
    inline(instruction.c === 0 ? 'ifFalse' : 'ifTrue', instruction.a, targetOfTest(instruction, state)),
  testSet: (instruction, state) => {
    const { a, b, c, next } = instruction
    const target = targetOfTest(instruction, state)
    return (r) => {
      if (isTrue(r[b]) !== (c !== 0)) return next + 1
      r[a] = r[b]
      return target
    }
  },
  jump: ({ target }) => inline('jump', 0, target),

  // From `a` on, the registers of a numeric loop hold the counter, the limit, the step and the variable.
  forPrepare:
    ({ a, target }) =>
    (r) => {
      for (let i = a; i < a + 3; i++) r[i] = numberOf(r[i])
      r[a] = (r[a] as number) - (r[a + 2] as number)
      return target
    },
  forLoop:
    ({ a, next, target }) =>
    (r) => {
      const limit = r[a + 1] as number
      const step = r[a + 2] as number
      const counter = (r[a] as number) + step
      if (!(step > 0 ? counter <= limit : counter >= limit)) return next
      r[a] = r[a + 3] = counter
      return target
    },
  // From `a` on, the registers of a generic loop hold the iterator, its two arguments and the variables.
  iterate: (instruction, state) => {
    const { a, c, next } = instruction
    const target = targetOfTest(instruction, state)
    return (r, frame) => {
      for (let i = a; i < a + 3; i++) r[i + 3] = r[i]
      if (!call(frame, a + 3, 2, c)) return suspended
      if (r[a + 3] === undefined) return next + 1
      r[a + 2] = r[a + 3]
      return target
    }
  },

  call: ({ a, b, c }) => inline('call', a, callOperand(b, c)),
  // A tail call runs as an ordinary call, because the next instruction returns all of its results.
  tailCall: ({ a, b }) => inline('call', a, callOperand(b, 0)),
  return: ({ a, b }) => inline('return', a, b)
}
