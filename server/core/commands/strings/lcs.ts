// LCS key1 key2 [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN]: the longest common subsequence of two values. Among several
// of the same length it chooses the one that Redis chooses.

import { type Arguments, argument } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import { refuse, syntaxError } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import type { Steps } from '../base/keyspace.ts'
import { isCollection, lengthOf } from '../base/strings.ts'

/** The limit for the product of the lengths is the default one of Redis. The table takes one bit for each cell. */
const cellsMax = 2 ** 27
const cellsPerStep = 2 ** 18
const notStrings = errorReply('The specified keys must contain string values')
const tooLarge = errorReply('Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len')
const none = new Uint8Array(0)

interface Options {
  readonly words: Set<string>
  lengthMin: number
}

/** Consecutive bytes of the subsequence that are also consecutive in both values. */
interface Match {
  inA: number
  inB: number
  length: number
}

export const lcs: Command = {
  name: 'LCS',
  arity: -3,
  flags: ['read', 'heavy'],
  keys: { first: 1, last: 2, step: 1 },
  group: 'string',
  summary: 'The longest common subsequence of two values.',
  usage: 'key otherkey [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]',
  run: (db, args) => {
    const one = db.readAny(argument(args, 0))
    const other = db.readAny(argument(args, 1))
    if (isCollection(one) || isCollection(other)) return notStrings
    const options = optionsOf(args)
    if ((lengthOf(one) + 1) * (lengthOf(other) + 1) > cellsMax) return tooLarge
    const a = one && db.whole(argument(args, 0), one)
    const b = other && db.whole(argument(args, 1), other)
    return answer(a?.value ?? none, b?.value ?? none, options)
  }
}

function optionsOf(args: Arguments): Options {
  const options: Options = { words: new Set(), lengthMin: 0 }
  for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
    const option = reader.option()
    if (option === 'LEN' || option === 'IDX' || option === 'WITHMATCHLEN') options.words.add(option)
    else if (option === 'MINMATCHLEN') options.lengthMin = reader.integer()
    else refuse(syntaxError)
  }
  const isBoth = options.words.has('LEN') && options.words.has('IDX')
  return isBoth ? refuse('If you want both the length and indexes, please just use IDX.') : options
}

function* answer(a: Uint8Array, b: Uint8Array, { words, lengthMin }: Options): Steps<Reply> {
  const matches = yield* matchesOf(a, b, yield* directionsOf(a, b))
  const total = integerReply(matches.reduce((sum, { length }) => sum + length, 0))
  if (words.has('LEN')) return total
  if (!words.has('IDX')) {
    return valueReply(Buffer.concat(matches.reverse().map(({ inA, length }) => a.subarray(inA, inA + length))))
  }
  const shown = matches
    .filter(({ length }) => length >= lengthMin)
    .map(({ inA, inB, length }) => {
      const ranges = [inA, inB].map((start) => arrayReply([integerReply(start), integerReply(start + length - 1)]))
      return arrayReply(words.has('WITHMATCHLEN') ? [...ranges, integerReply(length)] : ranges)
    })
  return {
    kind: 'map',
    pairs: [
      [textValue('matches'), arrayReply(shown)],
      [textValue('len'), total]
    ]
  }
}

/** Bit `i * b.length + j` is set if leaving out `a[i]` keeps a longer subsequence than leaving out `b[j]`. */
function* directionsOf(a: Uint8Array, b: Uint8Array): Steps<Uint8Array> {
  const cells = a.length * b.length
  const directions = new Uint8Array(Math.ceil(cells / 8))
  // The shorter value has at most the square root of `cellsMax` bytes, so a length fits into 16 bits.
  const row = new Uint16Array(b.length + 1)
  let diagonal = 0
  const fill = (from: number, to: number): void => {
    let i = Math.floor(from / b.length)
    let j = from % b.length
    for (let cell = from; cell < to; cell++) {
      const above = row[j + 1] as number
      if (a[i] === b[j]) row[j + 1] = diagonal + 1
      else if (above <= (row[j] as number)) row[j + 1] = row[j] as number
      else directions[cell >> 3] = (directions[cell >> 3] as number) | (1 << (cell & 7))
      diagonal = above
      if (++j === b.length) {
        i++
        j = diagonal = 0
      }
    }
  }
  for (let from = 0; from < cells; from += cellsPerStep) {
    if (from > 0) yield
    fill(from, Math.min(cells, from + cellsPerStep))
  }
  return directions
}

/** The matches from the last to the first. */
function* matchesOf(a: Uint8Array, b: Uint8Array, directions: Uint8Array): Steps<Match[]> {
  const matches: Match[] = []
  for (let i = a.length - 1, j = b.length - 1, count = 1; i >= 0 && j >= 0; count++) {
    if (count % cellsPerStep === 0) yield
    const cell = i * b.length + j
    if (a[i] === b[j]) {
      const last = matches.at(-1)
      const continued = last?.inA === i + 1 && last.inB === j + 1 ? matches.pop() : undefined
      matches.push({ inA: i--, inB: j--, length: (continued?.length ?? 0) + 1 })
    } else if (((directions[cell >> 3] as number) & (1 << (cell & 7))) !== 0) i--
    else j--
  }
  return matches
}
