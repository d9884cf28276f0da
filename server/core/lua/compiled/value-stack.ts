// ValueStack: the stack of a library function in a compiled script. The arguments stay in the registers of the caller,
// and a slot is the value itself. Library functions never call the script, so one stack serves all calls.
import { fixedText, numberText } from '../../../base/protocol/number-text.ts'
import { type Reference, type Scalar, type Stack, type Tag, types } from '../stack.ts'
import { burn, burnAny, burnBytes, burnScan, giveUp } from './fuel.ts'
import { keyOf, Namespace } from './operators.ts'
import { Table } from './table.ts'
import { asNumber, Bytes, numberOf, plain, textOf, type Value, withoutNaN } from './values.ts'

/** The number of values on the stack above which the run is given up. Lua raises an error at about twice as many. */
const sizeMax = 4_000

function checked(value: Scalar): Scalar {
  if (typeof value === 'string') burnBytes(value.length)
  return typeof value === 'number' ? withoutNaN(value) : value
}

export class ValueStack implements Stack {
  count = 0
  dropsResults = false
  /** The values that the function has pushed, up to `top`. */
  pushed: Value[] = []
  top = 0
  /** True if the running function suspends the run (calls.ts). Its results are then ignored. */
  isSuspended = false
  #registers: readonly Value[] = []
  #base = 0

  /** Begins a call whose arguments are the `count` registers after `base`. */
  begin(registers: readonly Value[], base: number, count: number): void {
    this.#registers = registers
    this.#base = base
    this.count = count
    this.top = 0
    this.reserve(0)
  }

  /** Drops the references to the values of a run, so that they can be garbage-collected. */
  clear(): void {
    this.pushed = [undefined]
    this.begin(this.pushed, 0, 0)
  }

  slot(index: number): Value {
    if (index < 0) return this.pushed[this.top + index]
    return index > this.count ? undefined : this.#registers[this.#base + index]
  }

  typeAt(slot: Value): number {
    if (typeof slot === 'string' || slot instanceof Bytes) return types.string
    if (typeof slot === 'number') return types.number
    if (typeof slot === 'boolean') return types.boolean
    if (slot === undefined) return types.nil
    if (slot === null) return types.null
    return slot.type === 'function' ? types.function : types.table
  }

  valueAt(slot: Value): Scalar | Reference {
    const value = plain(slot)
    this.charge(typeof value === 'string' ? value.length : 0)
    return value instanceof Namespace ? giveUp() : value
  }

  bytesAt(slot: Value): Buffer {
    const bytes = slot instanceof Bytes ? slot.buffer : Buffer.from(slot as string, 'latin1')
    burnBytes(256 + bytes.length)
    return bytes
  }

  item(table: Table, index: number): Value {
    return table.get(index)
  }

  pairs(table: Table, withArray = true): [key: Scalar, slot: Value][] {
    const pairs: [Scalar, Value][] = []
    const before = withArray ? -1 : table.array.length - 1
    for (let at = table.positionAfter(before); at >= 0; at = table.positionAfter(at))
      pairs.push([this.valueAt(table.keyAt(at)) as Scalar, table.valueAt(at)])
    return pairs
  }

  value(index: number): Scalar | Reference {
    return this.valueAt(this.slot(index))
  }

  has(index: number): boolean {
    return this.slot(index) !== undefined
  }

  any(index: number): Value {
    return index > this.count ? giveUp() : this.slot(index)
  }

  number(index: number): number {
    return numberOf(this.slot(index))
  }

  /** Returns an argument as C converts it to an `int`. It gives up from 2 ** 30 on, so that no sum of two overflows. */
  integer(index: number, fallback?: number): number {
    if (fallback !== undefined && !this.has(index)) return fallback
    const value = this.number(index)
    return Math.abs(value) < 2 ** 30 ? value | 0 : giveUp()
  }

  asNumber(index: number): number | undefined {
    return asNumber(this.any(index))
  }

  string(index: number): string {
    const text = textOf(this.slot(index))
    burnScan(text.length)
    return text
  }

  eachArgument<T>(read: (index: number) => T): T[] {
    const results: T[] = []
    for (let index = 1; index <= this.count; index++) results.push(read(index))
    return results
  }

  burn(amount: number): void {
    burnAny(amount)
  }

  charge(bytes = 0): void {
    burnScan(40 + bytes)
  }

  reserve(count: number): void {
    if (this.count + this.top + count > sizeMax) giveUp()
  }

  /** Pushes a value of the script. Returns 1, which is the number of results of most functions. */
  keep(value: Value): 1 {
    burn(1)
    this.pushed[this.top++] = value
    return 1
  }

  push(value: Scalar): void {
    this.keep(checked(value))
  }

  pushAll(values: readonly Scalar[]): number {
    for (const value of values) this.push(value)
    return values.length
  }

  pushBytes(data: Uint8Array, from = 0, length = data.length): void {
    burnBytes(128 + length)
    const isWhole = length === data.length && data instanceof Buffer
    this.keep(new Bytes(isWhole ? data : Buffer.from(data.buffer, data.byteOffset + from, length)))
  }

  pushPart(text: string, from: number, length: number): void {
    this.push(text.slice(from, from + length))
  }

  pushTable(arraySize = 0): void {
    this.keep(new Table(arraySize, 0))
  }

  pushTagged(tag: Tag, value: Scalar): void {
    const table = new Table(0, 1)
    table.set(tag, checked(value))
    this.keep(table)
  }

  setField(): void {
    const table = this.slot(-3) as Table
    table.set(keyOf(this.slot(-2)), this.slot(-1))
    this.top -= 2
  }

  setItem(index: number): void {
    const table = this.slot(-2) as Table
    table.set(index, this.slot(-1))
    this.top--
  }

  sink(count: number): void {
    this.pushed.splice(this.top - 1 - count, 0, this.slot(-1))
  }

  pop(): void {
    this.top--
  }

  /** Does nothing, because the arguments stay in the caller's registers and take no room here. */
  dropArguments(): void {}

  formatted(directive: string, value: number | string): string {
    burn(200)
    if (typeof value !== 'number' || !Number.isFinite(value)) return giveUp()
    if (directive === '%.14g' || directive === '%.17g') return numberText(value, directive === '%.14g' ? 14 : 17)
    const places = directive === '%f' ? '6' : /^%\.([1-9])f$/.exec(directive)?.[1]
    return places === undefined ? giveUp() : fixedText(value, Number(places))
  }

  raise(): never {
    return giveUp()
  }

  fail(): never {
    return giveUp()
  }

  failArgument(): never {
    return giveUp()
  }
}
