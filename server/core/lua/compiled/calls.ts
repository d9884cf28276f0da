// The functions of a compiled script, and their calls. Each call has registers of its own, and a closure keeps those of
// the call that has created it. So an upvalue is a register of an outer frame, whose place the compiler knows.
//
// A library function may *suspend* the run. All calls then return without an effect on the registers, and their frames
// remember where they were. Repeating the outermost call resumes the run, which calls the library function again.
import type { LibraryFunction, Reference } from '../stack.ts'
import { burn, fuel, giveUp } from './fuel.ts'
import type { ValueStack } from './value-stack.ts'
import type { Value } from './values.ts'

/** Executes one instruction. Returns the position of the next one, `returned` or `suspended`. */
export type Step = (registers: Value[], frame: Frame) => number
export const returned = -1
export const suspended = -2
/** The number of wanted results that stands for all results of the function. */
export const all = -1

/** The sources of a load. `outer` is the containing function's registers, and `child` creates a closure. */
const sources = { register: 1, constant: 2, outer: 3, global: 4, child: 5 } as const

export const noLoad = 0

/**
 * Encodes a *load*: an instruction that only copies a value into a register, as most do. `execute` runs a load itself,
 * which is several times faster than calling a step.
 *
 *   bits 0 to 2: the source     bits 3 to 10: the register     from bit 11 on: the index in the source
 */
export const loadOf = (register: number, source: keyof typeof sources, index: number): number =>
  sources[source] | (register << 3) | (index << 11)

const sourceOf = (load: number): number => load & 7
const registerOf = (load: number): number => (load >> 3) & 0xff
const indexOf = (load: number): number => load >> 11

/** The largest depth of calls, tail calls included. It stays below Lua's limit of 200 nested calls through C. */
const depthMax = 100

export interface Code {
  /** The loads by their positions. Each instruction has either a load here or a step in `steps`. */
  readonly loads: Int32Array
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
function execute({ loads, steps, constants, globals, children }: Code, frame: Frame): boolean {
  const { registers } = frame
  const outer = frame.outer?.registers ?? registers
  for (let at = frame.position; at !== returned;) {
    if (--fuel.left < 0) giveUp()
    const load = loads[at] as number
    const source = sourceOf(load)
    if (load === noLoad) {
      frame.position = at
      at = (steps[at] as Step)(registers, frame)
      if (at === suspended) return false
    } else if (source === sources.child) {
      const child = children[indexOf(load)] as Code
      registers[registerOf(load)] = new Closure(child, frame)
      at += 1 + child.upvalueCount
    } else {
      let values: readonly Value[] = constants
      if (source === sources.register) values = registers
      else if (source === sources.outer) values = outer
      else if (source === sources.global) values = globals
      registers[registerOf(load)] = values[indexOf(load)]
      at++
    }
  }
  return true
}
