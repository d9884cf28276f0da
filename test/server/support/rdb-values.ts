// Values of the RDB format in hexadecimal, each with its type first: one in every encoding, and damaged ones.

export const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

const ziplist = '11 11000000 0d000000 0200 000161 03fe80 ff'
const integers = '28 28000000 1d000000 0600 00f1 02fd 02c0ff7f 04f0000080 05d0ffffff7f'

export const rawId = (ms: number, sequence = 0): string =>
  [ms, sequence].map((half) => half.toString(16).padStart(16, '0')).join('')
const time = '0700000000000000'
/** 5-1 has the base field f, 5-2 is deleted, and 6-0 has the field g. */
const entries = '0201 0001 0001 816102 0401 0301 0001 0101 816202 0401 0001 0101 dfff02 0101 816702 0701 0601'
const nodeOf = (counts = '0201 0101', rest = entries): string => {
  const items = `${counts} 0101 816602 0001 ${rest} ff`
  const length = (6 + hex(items).length).toString(16)
  return `10 ${rawId(5, 1)} 40${length} ${length}000000 ffff ${items}`
}
const streamOf = (groups: string, node = nodeOf()): string => `13 01 ${node} 02 0900 0501 0502 04 ${groups}`
const pending = `${rawId(5, 2)} ${time} 03`
const consumerOf = (...ids: string[]): string => `0163 ${time} 0${ids.length} ${ids.join('')}`
const groupOf = (rest: string): string => `0167 0600 03 ${rest}`
const stored = 'stream: entry 5-1 1 f a entry 6-0 1 g 7 history 9-0'
const ofGroup = 'consumer g c 7 pending g c 5-2 7 3'
const allBits = '81 ffffffffffffffff'

/** What each holds, and its bytes. */
export const valid = [
  ['stream: history 0-0 0-0 0', '13 00 00 0000 0000 0000 00 00'],
  [
    `stream: history ${2n ** 64n - 1n}-1 0-0 0 group g 0-0 -1`,
    `13 00 00 ${allBits} 01 0000 0000 00 01 0167 0000 ${allBits} 00 00`
  ],
  [
    `${stored} 0-0 2 group g 9-0 2 ${ofGroup}`,
    `0f 01 ${nodeOf()} 02 0900 01 0167 0900 01 ${pending} 01 ${consumerOf(rawId(5, 2))}`
  ],
  [
    `${stored} 5-2 4 group g 6-0 3 ${ofGroup}`,
    streamOf(`01 ${groupOf(`01 ${pending} 01 ${consumerOf(rawId(5, 2))}`)}`)
  ],
  [
    `${stored} 5-2 4 group g 6-0 3 ${ofGroup}`,
    `15${streamOf(`01 ${groupOf(`01 ${pending} 01 0163 ${time} ffffffffffffffff 01 ${rawId(5, 2)}`)}`).slice(2)}`
  ],
  [`${stored} 5-2 4`, `1a${streamOf('00').slice(2)} 4064 4064 01 0170 01 0169 0501 01 00`],
  [
    `${stored} 5-2 4 group g 6-0 3 consumer g  0 pending g  5-2 7 3`,
    `1b${streamOf(`01 ${groupOf(`01 ${pending} 00 01 ${rawId(5, 2)}`)}`).slice(2)} 4064 4064 00 00 00`
  ],
  ['hash: a 1', '16 01 00 0161 c001'],
  ['hash: a 1', '17 0e 0e000000 0300 816102 0101 0001 ff'],
  ['hash: a 1', `18 ${time} 01 00 0161 c001`],
  ['hash: a 1', `19 ${time} 0e 0e000000 0300 816102 0101 0001 ff`],
  ['list: abababababababababab', '01 01 c3 06 14 016162 e00901'],
  ['list: a 7', '01 02 0161 c007'],
  ['set: a b', '02 02 0161 0162'],
  ['sortedSet: c -Infinity a 1.5 b Infinity', '03 03 0163 ff 0161 03312e35 0162 fe'],
  ['hash: a b', '04 01 0161 0162'],
  ['sortedSet: a Infinity', '05 01 0161 000000000000f07f'],
  ['hash: a bc', '09 09 01 0161 0201 626300 ff'],
  ['list: a -128', `0a ${ziplist}`],
  ['list: 0 12 32767 -8388608 2147483647 -9223372036854775808', `0a ${integers} 06e00000000000000080 ff`],
  ['set: -2 5', '0b 0c 02000000 02000000 feff 0500'],
  ['sortedSet: a -128', `0c ${ziplist}`],
  ['hash: a -128', `0d ${ziplist}`],
  ['list: a -128 a -128', `0e 03 ${ziplist} 0b 0b000000 0a000000 0000 ff ${ziplist}`],
  ['hash: a -1', '10 0d 0d000000 0200 816102 dfff02 ff'],
  ['sortedSet: a -Infinity', '11 10 10000000 ffff 816102 842d696e6605 ff'],
  ['list: a 5', '12 02 01 0161 02 09 09000000 0100 0501 ff'],
  ['set: a', '14 0a 0a000000 0100 816102 ff'],
  ['list: aaaaaaaaaa', '01 01 c3 05 0a 0061 e00000']
] as const

/** What is wrong with each, and its bytes. */
export const invalid = [
  ['no element', '02 00'],
  ['only empty nodes', '12 01 02 07 07000000 0000 ff'],
  ['an empty intset', '0b 08 02000000 00000000'],
  ['a member twice', '02 02 0137 c007'],
  ['a field twice', '04 02 0161 0162 0161 0163'],
  ['a member with two scores', '03 02 0161 0131 0161 0132'],
  ['NaN as a double', '05 01 0161 000000000000f87f'],
  ['NaN as a length', '03 01 0161 fd'],
  ['a word as a score', '11 0d 0d000000 0200 816102 816202 ff'],
  ['an empty score', '03 01 0161 00'],
  ['a field without a value', '10 0a 0a000000 0100 816102 ff'],
  ['2^63 announced elements', '01 81 8000000000000000 0161'],
  ['an announced item of 4 GB', '10 0c 0c000000 0100 f0ffffffff ff'],
  ['a wrong count', '14 0a 0a000000 0200 816102 ff'],
  ['a wrong backward length', '14 0a 0a000000 0100 816103 ff'],
  ['an intset out of order', '0b 0c 02000000 02000000 0500 feff'],
  ['a node of an unknown kind', '12 01 03 0161'],
  ['a stream of another length', `13 01 ${nodeOf()} 03 0900 0501 0502 04 00`],
  ['a last id below an entry', `13 01 ${nodeOf()} 02 0509 0501 0502 04 00`],
  ['fewer entries added than there are', `13 01 ${nodeOf()} 02 0900 0501 0502 01 00`],
  ['a node twice', `13 02 ${nodeOf()} ${nodeOf()} 04 0900 0501 0502 04 00`],
  ['a wrong number of deleted entries', streamOf('00', nodeOf('0101 0201'))],
  ['a wrong number of items in an entry', streamOf('00', nodeOf(undefined, entries.replace(/0601$/, '0501')))],
  ['surplus items in a node', streamOf('00', nodeOf(undefined, `${entries} 0001`))],
  ['2^63 announced groups', streamOf(`81 8000000000000000 ${groupOf('00 00')}`)],
  ['a group twice', streamOf(`02 ${groupOf('00 00').repeat(2)}`)],
  ['a consumer twice', streamOf(`01 ${groupOf(`00 02 ${consumerOf().repeat(2)}`)}`)],
  ['a pending entry without a consumer', streamOf(`01 ${groupOf(`01 ${pending} 01 ${consumerOf()}`)}`)],
  ['a consumer of an entry that is not pending', streamOf(`01 ${groupOf(`01 ${pending} 01 ${consumerOf(rawId(1))}`)}`)],
  [
    'a pending entry twice',
    streamOf(`01 ${groupOf(`02 ${pending} ${pending} 01 ${consumerOf(rawId(5, 2), rawId(5, 2))}`)}`)
  ],
  ['surplus bytes', '02 01 0161 00']
] as const

interface Draws {
  below(count: number): number
  oneOf(choices: readonly number[]): number
}

/** A copy with up to three bytes replaced, added or removed. */
export function changed(original: Buffer, { below, oneOf }: Draws): Buffer {
  const bytes = [...original]
  for (let changes = 1 + below(3); changes > 0; changes--) {
    const byte = below(2) === 0 ? below(256) : oneOf([0, 1, 0x7f, 0x80, 0x81, 0xc3, 0xf0, 0xfe, 0xff])
    bytes.splice(below(bytes.length), Number(below(8) > 0), ...(below(8) > 0 ? [byte] : []))
  }
  return Buffer.from(bytes)
}
