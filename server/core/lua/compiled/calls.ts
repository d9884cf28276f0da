// The functions of a compiled script, and their calls. Each call has registers of its own, and a closure keeps those of
// the call that has created it. So an upvalue is a register of an outer frame, whose place the compiler knows.
//
// A library function may *suspend* the run. All calls then return without an effect on the registers, and their frames
// remember where they were. Repeating the outermost call resumes the run, which calls the library function again.
import type { LibraryFunction, Reference } from '../stack.ts'
import { burn, fuel, giveUp } from './fuel.ts'
import type { ValueStack } from './value-stack.ts'
import { isTrue, type Value } from './values.ts'

/** Executes one instruction. Returns the position of the next one, or `suspended`. */
export type Step = (registers: Value[], frame: Frame) => number
export const suspended = -1
/** The number of wanted results that stands for all results of the function. */
export const all = -1

/**
 * The kinds of *inline* instructions: the most frequent ones, which `execute` runs itself. That is several times faster
 * than calling a step. Each has a register and an operand.
 */
const kinds = {
  // These copy the value with the operand as its index into the register. `outer` is the containing function's registers.
  register: 1,
  constant: 2,
  outer: 3,
  global: 4,
  /** Creates a closure of the inner function with this index. */
  child: 5,
  /** @see callOperand */
  call: 6,
  // These go to the operand if the register is true, or false. Otherwise they skip the jump that follows them.
  ifTrue: 7,
  ifFalse: 8,
  jump: 9,
  /** The operand is the number of results plus 1, or 0 for a variable number. */
  return: 10
} as const

export const notInline = 0

/** bits 0 to 3: the kind     bits 4 to 11: the register     from bit 12 on: the operand */
export const inline = (kind: keyof typeof kinds, register: number, operand: number): number =>
  kinds[kind] | (register << 4) | (operand << 12)

/** `b` is the number of arguments plus 1, and `c` that of results plus 1; 0 is a variable number. */
export const callOperand = (b: number, c: number): number => (b << 9) | c

/** The largest depth of calls, tail calls included. It stays below Lua's limit of 200 nested calls through C. */
const depthMax = 100

export interface Code {
  /** By their positions. Each instruction is either inline, or has a step in `steps`. */
  readonly inlines: Int32Array
  readonly steps: readonly (Step | undefined)[]
  readonly constants: readonly Value[]
  readonly globals: readonly Value[]
  readonly children: readonly Code[]
  readonly upvalueCount: number
  readonly parameterCount: number
  readonly isVararg: boolean
  /** The registers of a new frame, all nil. Copying this array is the fastest way to create them. */
  readonly blank: readonly Value[]
}

export class Closure implements Reference {
  readonly code: Code
  readonly outer: Frame | undefined

  constructor(code: Code, outer: Frame | undefined) {
    this.code = code
    this.outer = outer
  }

  get type(): 'function' {
    return 'function'
  }
}

export class Builtin implements Reference {
  readonly type = 'function'
  readonly run: LibraryFunction<ValueStack>

  constructor(run: LibraryFunction<ValueStack>) {
    this.run = run
  }
}

/** A placeholder that `call` implements, since it calls a function. It never fails, because errors give the run up. */
export const pcall = new Builtin(giveUp)

const none: readonly Value[] = []

export class Frame {
  readonly registers: Value[]
  readonly stack: ValueStack
  readonly outer: Frame | undefined
  readonly depth: number
  /** The values of `...`. */
  rest = none
  /** The register of the first result, once the function has returned. */
  first = 0
  /** The register after the last result, or after the last of a variable number of values. */
  top = 0
  /** The position of the running step, at which a suspended frame resumes. */
  position = 0
  /** The frame of the function that this one has called, while the run is suspended in it. */
  inner: Frame | undefined

  constructor(registers: Value[], stack: ValueStack, outer?: Frame, depth = 0) {
    this.registers = registers
    this.stack = stack
    this.outer = outer
    this.depth = depth
  }

  /** Copies `values` from `start` to before `end` into the registers from `to` on. Nils pad them to `wanted` values. */
  receive(to: number, wanted: number, values: readonly Value[], start: number, end: number): void {
    const { registers } = this
    const count = wanted === all ? end - start : wanted
    burn(count)
    for (let i = 0; i < count; i++) registers[to + i] = start + i < end ? values[start + i] : undefined
    this.top = to + count
  }
}

/**
 * Calls the function in the register `at`, with the `count` registers after it as arguments. The results replace the
 * function and its arguments. Returns false if the run is suspended.
 */
export function call(frame: Frame, at: number, count: number, wanted: number): boolean {
  const callee = frame.registers[at]
  burn(5 + count)
  if (callee instanceof Closure) {
    const inner = frame.inner ?? frameFor(callee, frame, at + 1, count)
    frame.inner = execute(callee.code, inner) ? undefined : inner
    if (frame.inner !== undefined) return false
    frame.receive(at, wanted, inner.registers, inner.first, inner.top)
  } else if (callee === pcall && count > 0) {
    // `pcall(pcall, …)` recurses without a new frame, so `depthMax` would not limit it.
    if (frame.registers[at + 1] === pcall) giveUp()
    if (!call(frame, at + 1, count - 1, wanted === all ? all : Math.max(0, wanted - 1))) return false
    frame.registers[at] = true
  } else if (callee instanceof Builtin) {
    const { stack } = frame
    stack.begin(frame.registers, at, count)
    stack.dropsResults = wanted === 0
    const results = callee.run(stack)
    if (stack.isSuspended) return false
    const resultCount = typeof results === 'number' ? results : stack.pushAll(results)
    stack.reserve(0)
    frame.receive(at, wanted, stack.pushed, stack.top - resultCount, stack.top)
  } else giveUp()
  return true
}

function frameFor({ code, outer }: Closure, caller: Frame, start: number, count: number): Frame {
  const { parameterCount, blank } = code
  if (caller.depth === depthMax) giveUp()
  burn(5 + (blank.length >> 2))
  const given = caller.registers
  const registers = blank.slice()
  for (let i = Math.min(count, parameterCount) - 1; i >= 0; i--) registers[i] = given[start + i]
  const frame = new Frame(registers, caller.stack, outer, caller.depth + 1)
  if (code.isVararg && count > parameterCount) frame.rest = given.slice(start + parameterCount, start + count)
  return frame
}

/** Runs a function from the position of its frame. Returns true when it has returned, or false if it is suspended. */
function execute({ inlines, steps, constants, globals, children }: Code, frame: Frame): boolean {
  const { registers } = frame
  const outer = frame.outer?.registers ?? registers
  for (let at = frame.position; ;) {
    if (--fuel.left < 0) giveUp()
    const word = inlines[at] as number
    const kind = word & 15
    const register = (word >> 4) & 0xff
    const operand = word >> 12
    if (kind === notInline) {
      frame.position = at
      at = (steps[at] as Step)(registers, frame)
      if (at === suspended) return false
    } else if (kind <= kinds.global) {
      let values: readonly Value[] = constants
      if (kind === kinds.register) values = registers
      else if (kind === kinds.outer) values = outer
      else if (kind === kinds.global) values = globals
      registers[register] = values[operand]
      at++
    } else if (kind === kinds.child) {
      const child = children[operand] as Code
      registers[register] = new Closure(child, frame)
      at += 1 + child.upvalueCount
    } else if (kind === kinds.call) {
      frame.position = at++
      const count = (operand >> 9 || frame.top - register) - 1
      if (!call(frame, register, count, (operand & 0x1ff) - 1)) return false
    } else if (kind === kinds.return) {
      frame.first = register
      if (operand !== 0) frame.top = register + operand - 1
      return true
    } else at = kind === kinds.jump || isTrue(registers[register]) === (kind === kinds.ifTrue) ? operand : at + 2
  }
}
