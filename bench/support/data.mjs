// The data of the benchmarks: keys of 16 digits, and values that can be compressed to half their size, as in db_bench.
// All random numbers come from a fixed seed, so the data is the same in every run and on every machine.

import { createHash } from 'node:crypto'

export const keyBytes = 16
export const valueBytes = 100

export const keyOf = (number) => String(number).padStart(keyBytes, '0')

/** Returns a function that makes random integers below `below`. The same seed always gives the same numbers. */
export function makeRandom(seed = 12345) {
  let state = seed
  return (below) => {
    state = (state + 0x9e3779b9) | 0
    let mixed = Math.imul(state ^ (state >>> 16), 0x85ebca6b)
    mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
    return Math.floor(((mixed >>> 0) / 2 ** 32) * below)
  }
}

/**
 * Returns a function that chooses among `count` numbers as the users of a cache do: the n-th most popular number is
 * chosen 1/n as often as the first one. The popular numbers are spread over the whole range.
 */
export function makeZipfian(count, random) {
  const scale = Math.log(count + 1)
  return () => {
    const rank = Math.floor(Math.exp((random(2 ** 28) / 2 ** 28) * scale)) - 1
    return (Math.min(rank, count - 1) * 2_654_435_761) % count
  }
}

/**
 * Returns a function that makes values: parts of one buffer, of which half are random bytes and half a repeated letter.
 */
export function makeValues(random, bytes = valueBytes) {
  const pool = Buffer.alloc(Math.max(1 << 20, 2 * bytes))
  for (let i = 0; i < pool.length; i++) pool[i] = i % bytes < bytes / 2 ? random(256) : 97
  return partsOf(pool, random, bytes)
}

/** Returns a function that makes values that cannot be compressed. */
export function makeRandomBytes(random, bytes = valueBytes) {
  return partsOf(createHash('shake128', { outputLength: Math.max(16 << 20, 2 * bytes) }).digest(), random, bytes)
}

const partsOf = (pool, random, bytes) => () => {
  const start = random(pool.length - bytes)
  return pool.subarray(start, start + bytes)
}

const words = 'amount city country customer email invoice order paid phone price street total'.split(' ')

/** Returns a function that makes the orders of a shop, each with about 1 KB of JSON. */
export function makeOrders(random) {
  const word = () => words[random(words.length)]
  const code = () => random(2 ** 31).toString(16)
  const item = () => ({ sku: code(), title: `${word()} ${word()}`, price: random(10_000) / 100, quantity: random(9) })
  return () => {
    const customer = { name: `${word()} ${code()}`, email: `${code()}@example.com`, phone: String(random(1e9)) }
    const items = Array.from({ length: 11 }, item)
    return { id: random(1e9), type: 'order', customer, items }
  }
}

/** Element `i` of a random order of 0 … count - 1, without an array. Each step maps the numbers up to `mask` one to one. */
export function scattered(i, count = 2 ** 30) {
  const bits = 32 - Math.clz32(count - 1)
  const mask = -1 >>> (32 - bits)
  let number = i
  do {
    for (let round = 0; round < 3; round++) {
      number = (Math.imul(number, 0x9e3779b1) + 1) & mask
      number ^= number >>> (bits >> 1)
    }
  } while (number >= count)
  return number
}

/** 0 … count - 1 in random order. */
export function shuffled(count, random) {
  const numbers = Uint32Array.from({ length: count }, (_, i) => i)
  for (let i = count - 1; i > 0; i--) {
    const j = random(i + 1)
    const other = numbers[j]
    numbers[j] = numbers[i]
    numbers[i] = other
  }
  return numbers
}

/** Runs work(0) … work(count - 1), `inFlight` of them at once. */
export async function each(count, inFlight, work) {
  let next = 0
  const worker = async () => {
    while (next < count) await work(next++)
  }
  await Promise.all(Array.from({ length: inFlight }, worker))
  return count
}
