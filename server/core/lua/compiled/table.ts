// Table: a Lua table with the layout of ltable.c. The order of `pairs`, `cjson` and `cmsgpack`, and the length of a list
// with holes, depend on the places of the keys, so each choice here must be the one that Lua 5.1 makes.
//
// The keys 1 to n are in an array. The others are in a hash table whose size is a power of two. Keys with the same main
// place are chained, and take free places from the end. When none is left, both parts get new sizes.
//
// Keys are strings and numbers only, because the place of a table or a function depends on its address.
import type { Reference } from '../stack.ts'
import { burn, burnScan, giveUp } from './fuel.ts'
import type { Value } from './values.ts'

export type Key = string | number

/** An entry of the hash table. It stays in its chain when its value becomes nil. */
interface Node {
  readonly key: Key
  readonly hash: number
  value: Value
  /** The place of the next node of the chain, or -1. */
  next: number
}

/** The base-2 logarithm of the largest key that the array may hold. */
const arrayBitsMax = 26
const double = new Float64Array(1)
const halves = new Int32Array(double.buffer)

export function hashOfText(text: string): number {
  let hash = text.length
  for (let i = text.length - 1; i >= 0; i--) hash ^= (hash << 5) + (hash >>> 2) + text.charCodeAt(i)
  return hash
}

function hashOf(key: Key): number {
  if (typeof key === 'number') {
    double[0] = key
    return key === 0 ? 0 : ((halves[0] as number) + (halves[1] as number)) | 0
  }
  burnScan(key.length)
  return hashOfText(key)
}

const ceilLog2 = (count: number): number => 32 - Math.clz32(count - 1)

function blank<Item>(count: number): (Item | undefined)[] {
  burn(6 + count)
  const items = new Array<Item | undefined>(count)
  for (let i = 0; i < count; i++) items[i] = undefined
  return items
}

function isFull(array: readonly Value[]): boolean {
  burn(10 + array.length)
  for (let i = 0; i < array.length; i++) if (array[i] === undefined) return false
  return true
}

const noNodes = new Array<Node | undefined>(0)

export class Table implements Reference {
  readonly type = 'table'
  /** The values of the keys 1 to n. Its length is the size that Lua would allocate, so it may end with nils. */
  readonly array: Value[]
  #nodes = noNodes
  /** No place from this one on is free, so the search for a free node continues below it. */
  #free = 0

  constructor(arraySize: number, nodeCount: number) {
    this.array = blank<Value>(arraySize)
    if (nodeCount > 0) this.#allocate(nodeCount)
  }

  get(key: Key): Value {
    if (this.#isInArray(key)) return this.array[(key as number) - 1]
    return this.#nodes.length === 0 ? undefined : this.#nodeAt(this.#find(key, hashOf(key)))?.value
  }

  /** `get` for a short string whose hash is known. */
  field(name: string, hash: number): Value {
    return this.#nodeAt(this.#find(name, hash))?.value
  }

  set(key: Key, value: Value): void {
    const { array } = this
    if (this.#isInArray(key)) array[(key as number) - 1] = value
    else if (this.#nodes.length === 0 && key === array.length + 1 && isFull(array)) {
      // This is what `#rehash` makes of the most frequent case, a list that grows at its end.
      this.#resize(1 << ceilLog2(key), 0)
      array[key - 1] = value
    } else {
      const hash = hashOf(key)
      const node = this.#nodeAt(this.#find(key, hash))
      if (node === undefined) this.#add({ key, hash, value, next: -1 })
      else node.value = value
    }
  }

  /** The result of the operator `#`: an index whose value is not nil and is followed by nil, or 0. */
  get length(): number {
    let low = 0
    let high = this.array.length
    if (high === 0 || this.array[high - 1] !== undefined) {
      for (low = high++; this.get(high) !== undefined; high *= 2) low = high < 2 ** 30 ? high : giveUp()
    }
    while (high - low > 1) {
      burn(1)
      const middle = (low + high) >>> 1
      if (this.get(middle) === undefined) high = middle
      else low = middle
    }
    return low
  }

  growArray(size: number): void {
    if (size > this.array.length) this.#resize(size, this.#nodes.length)
  }

  /** Returns the position of a key in the order of Lua's `next`, in which the nodes follow the array. */
  positionOf(key: Key): number {
    if (this.#isInArray(key)) return (key as number) - 1
    const place = this.#find(key, hashOf(key))
    return place < 0 ? giveUp() : this.array.length + place
  }

  /** Returns the first later position that has a value, or -1. */
  positionAfter(position: number): number {
    for (let at = position + 1, end = this.array.length + this.#nodes.length; at < end; at++) {
      burn(1)
      if (this.valueAt(at) !== undefined) return at
    }
    return -1
  }

  keyAt(position: number): Key {
    return position < this.array.length ? position + 1 : (this.#nodes[position - this.array.length] as Node).key
  }

  valueAt(position: number): Value {
    return position < this.array.length ? this.array[position] : this.#nodes[position - this.array.length]?.value
  }

  #isInArray(key: Key): boolean {
    return typeof key === 'number' && key >= 1 && key <= this.array.length && (key | 0) === key
  }

  #nodeAt(place: number): Node | undefined {
    return place < 0 ? undefined : this.#nodes[place]
  }

  #mainPlace(key: Key, hash: number): number {
    const mask = this.#nodes.length - 1
    return typeof key === 'string' ? hash & mask : (hash >>> 0) % (mask | 1)
  }

  #find(key: Key, hash: number): number {
    let place = this.#nodes.length === 0 ? -1 : this.#mainPlace(key, hash)
    for (let node = this.#nodeAt(place); node !== undefined; node = this.#nodeAt(place)) {
      if (node.hash === hash && node.key === key) return place
      burnScan(node.hash === hash && typeof key === 'string' ? key.length : 0)
      place = node.next
    }
    return -1
  }

  /** REQUIRES: the table does not have the key. */
  #add(node: Node): void {
    burn(4)
    if (this.#isInArray(node.key)) this.array[(node.key as number) - 1] = node.value
    else if (this.#nodes.length === 0 || !this.#link(node)) {
      this.#rehash(node.key)
      this.#add(node)
    }
  }

  /** Puts a node into the hash table, and into the chain of its main place. Returns false if no place is free. */
  #link(node: Node): boolean {
    const nodes = this.#nodes
    const main = this.#mainPlace(node.key, node.hash)
    const other = nodes[main]
    if (other === undefined || other.value === undefined) {
      node.next = other === undefined ? -1 : other.next
      nodes[main] = node
      return true
    }
    let free = this.#free - 1
    while (free >= 0 && nodes[free] !== undefined) free--
    if (free < 0) return false
    this.#free = free
    const otherMain = this.#mainPlace(other.key, other.hash)
    if (otherMain === main) {
      node.next = other.next
      other.next = free
      nodes[free] = node
      return true
    }
    // The other node belongs to another chain, so it makes way.
    let previous = nodes[otherMain] as Node
    for (; previous.next !== main; previous = nodes[previous.next] as Node) burn(1)
    previous.next = free
    nodes[free] = other
    node.next = -1
    nodes[main] = node
    return true
  }

  /** Resizes both parts for the present keys and a new one. The array gets the largest size that is over half full. */
  #rehash(added: Key): void {
    const { array } = this
    burn(10 + array.length + this.#nodes.length)
    // For each n, the number of keys above 2 ** (n - 1) and up to 2 ** n.
    const counts: number[] = []
    let total = 1
    countIndex(counts, added)
    for (let i = 0; i < array.length; i++) {
      if (array[i] === undefined) continue
      countIndex(counts, i + 1)
      total++
    }
    for (const node of this.#nodes) {
      if (node?.value === undefined) continue
      countIndex(counts, node.key)
      total++
    }
    let size = 0
    let inArray = 0
    for (let bits = 0, sum = 0; bits < counts.length; bits++) {
      sum += counts[bits] as number
      if (counts[bits] === 0 || 2 * sum <= 1 << bits) continue
      size = 1 << bits
      inArray = sum
    }
    this.#resize(size, total - inArray)
  }

  #resize(arraySize: number, nodeCount: number): void {
    const { array } = this
    const nodes = this.#nodes
    burn(arraySize + nodes.length)
    while (array.length < arraySize) array.push(undefined)
    this.#allocate(nodeCount)
    if (array.length > arraySize)
      for (const [i, value] of array.splice(arraySize).entries())
        if (value !== undefined) this.set(arraySize + i + 1, value)
    for (let place = nodes.length - 1; place >= 0; place--) {
      const node = nodes[place]
      if (node?.value !== undefined) this.#add(node)
    }
  }

  #allocate(nodeCount: number): void {
    this.#nodes = nodeCount === 0 ? noNodes : blank<Node>(1 << ceilLog2(nodeCount))
    this.#free = this.#nodes.length
  }
}

function countIndex(counts: number[], key: Key): void {
  if (typeof key !== 'number' || (key | 0) !== key || key < 1 || key > 1 << arrayBitsMax) return
  const bits = ceilLog2(key)
  while (counts.length <= bits) counts.push(0)
  counts[bits] = (counts[bits] as number) + 1
}
