// KeyList: keys that lie one after another in one buffer, as the addon takes them for a lookup of many. A key that is
// written straight into the list needs no Buffer of its own until `at` is called.
import { copyAll } from './copy.ts'
import { keySlabs, SlabBuffer } from './slab-buffer.ts'

export class KeyList {
  readonly bytes: Buffer
  /** Another view of the memory, in which `bytes` begins at `offset`. */
  readonly words: DataView
  readonly offset: number
  /** The position in `bytes` after each key. */
  readonly ends: number[]
  count = 0
  readonly #memory: ArrayBufferLike

  /** It has room for this many keys, with this size together. */
  constructor(countMax: number, bytesMax: number) {
    this.offset = keySlabs.take(bytesMax)
    this.words = keySlabs.words
    this.#memory = keySlabs.memory
    this.bytes = new SlabBuffer(this.#memory, this.offset, bytesMax)
    this.ends = new Array(countMax)
  }

  static of(keys: readonly Uint8Array[]): KeyList {
    let bytes = 0
    for (let i = 0; i < keys.length; i++) bytes += (keys[i] as Uint8Array).length
    const list = new KeyList(keys.length, bytes)
    for (let i = 0, end = 0; i < keys.length; i++) {
      end = copyAll(keys[i] as Uint8Array, list.bytes, end)
      list.add(end)
    }
    return list
  }

  /** Adds the key that was written up to this position. */
  add(end: number): void {
    this.ends[this.count++] = end
  }

  at(index: number): Buffer {
    const start = index === 0 ? 0 : (this.ends[index - 1] as number)
    return new SlabBuffer(this.#memory, this.offset + start, (this.ends[index] as number) - start)
  }
}
