// Stack: the arguments and results of a library function. The libraries and the conversions of replies use only this
// interface, so they serve both WebAssembly (wasm-stack.ts) and compiled scripts (compiled/value-stack.ts).

/** `undefined` is nil, and `null` is `cjson.null`. A string has one latin1 character for each byte. */
export type Scalar = undefined | null | boolean | number | string
/** A value that stays in Lua. */
export interface Reference {
  readonly type: 'table' | 'function' | 'userdata' | 'thread'
}
export type Value = Scalar | Reference
/** Stands for a value that is not converted yet. Only its stack can read it, and only until the next push. */
export type Slot = unknown
/** The name of the only field of a table such as `{ok = 'OK'}`. */
export type Tag = 'ok' | 'err' | 'double'

/** Returns its results, or their number if it has pushed them. Arguments count from 1. */
export type LibraryFunction<Kind extends Stack = Stack> = (stack: Kind) => readonly Scalar[] | number
export type Library<Kind extends Stack = Stack> = Readonly<Record<string, LibraryFunction<Kind>>>

export const types = { nil: 0, boolean: 1, null: 2, number: 3, string: 4, table: 5, function: 6 } as const

export const isTable = (value: Value): value is Reference => typeof value === 'object' && value?.type === 'table'

export interface Stack {
  readonly count: number
  /** True if the caller is known to use no result. */
  readonly dropsResults?: boolean

  /** The slot of an argument, or of a value counted from the top. */
  slot(index: number): Slot
  /** One of `types`. */
  typeAt(slot: Slot): number
  valueAt(slot: Slot): Value
  /** The string in this slot. The bytes stay valid after the run, and must not be changed. */
  bytesAt(slot: Slot): Buffer
  /** The slot of `table[index]`, for a positive integer. */
  item(table: Reference, index: number): Slot
  /** The entries of a table in the order of Lua's `next`, or only those outside of its array. */
  pairs(table: Reference, withArray?: boolean): [key: Value, slot: Slot][]

  value(index: number): Value
  /** Whether the argument exists and is not nil. */
  has(index: number): boolean
  /** Raises a Lua error for an argument of another type, like `string`. */
  number(index: number): number
  /** The argument as Lua converts it to a number, if it can. */
  asNumber(index: number): number | undefined
  string(index: number): string
  eachArgument<T>(read: (index: number) => T): T[]

  /** Uses up this amount of fuel. A microsecond of work burns about 100. */
  burn(amount: number): void
  /** Accounts for the time and memory of one value with this many bytes. Every loop over values has to call it. */
  charge(bytes?: number): void
  /** Makes room for this many values. A function has room for 20 from the start. */
  reserve(count: number): void

  push(value: Scalar): void
  /** The stack may keep `data`, so it must not change during the run. */
  pushBytes(data: Uint8Array, from?: number, length?: number): void
  /** Pushes a part of `text`. REQUIRES: `text` is the first argument. */
  pushPart(text: string, from: number, length: number): void
  pushTable(arraySize?: number): void
  pushTagged(tag: Tag, value: Scalar): void
  /** Moves the key and the value on the top into the table below them. */
  setField(): void
  /** Moves the value on the top into the table below it. */
  setItem(index: number): void
  /** Moves the value on the top below this many others. */
  sink(count: number): void
  pop(): void
  dropArguments(): void

  /** What the `string.format` of Lua's own library makes of one directive. */
  formatted(directive: string, value: number | string): string

  /** Raises the value on the top. */
  raise(): never
  /** Raises a message with the position of the caller, or with `level` 0 that of the running function. */
  fail(message: string, level?: number): never
  failArgument(index: number, message: string): never
}
