// The shapes that follow from the syntax of each command, so that a new command has them too.

import { commands } from '../../../dist/server/core/commands/table.js'
import { filled, MiB, most, times } from './shape.mjs'
import { isPlaceholder, parseUsage, partsOf, wordsOf } from './usage.mjs'

/** These reach other machines, or end, pause or reconfigure the server. */
const leftOut =
  /^(MIGRATE|FAILOVER|SHUTDOWN|CLIENT PAUSE|VARVE\.(IMPORT CLAIM|CLUSTER (ADD|REPLACE|REMOVE|DRAIN|TRANSFER)))$/

const keyWords = /^(key|otherkey|newkey|source|sourcekey|src|destination|destkey|dst)$/
const targetWords = /^(newkey|destination|destkey|dst)$/
const countWords = /^(numkeys|numfields|numids)$/
const sizeWords = /^(count|offset|index|start|stop|end|rank|limit|len|n|entries|bytes|changes|num-matches|bits)$/
/** Valid values of the placeholders that are not free text. Those that make a command wait are short. */
const plainValues = new Map(
  Object.entries({
    0: 'start cursor min-idle-time from offset index db database limit position',
    1: `count increment decrement score weight rank n entries bytes changes len length num-matches threshold timeout
      longitude latitude milliseconds numreplicas numlocal index1 index2`,
    2: 'protover dialect',
    20000: 'seconds radius width height',
    '-1': 'stop end',
    '-inf': 'min',
    '+inf': 'max',
    '*': 'pattern query',
    $: 'path',
    g: 'group',
    u8: 'encoding',
    get: 'command-name',
    OR: 'operation',
    'return 1': 'script'
  }).flatMap(([value, words]) => words.split(/\s+/).map((word) => [word, value]))
)

/** By the group of a command: the request that adds these elements to the key. */
const writes = {
  string: (key, elements) => ['APPEND', key, Buffer.concat(elements.map((one) => Buffer.from(one)))],
  hash: (key, elements) => ['HSET', key, ...elements.flatMap((one) => [one, '1'])],
  list: (key, elements) => ['RPUSH', key, ...elements],
  set: (key, elements) => ['SADD', key, ...elements],
  'sorted-set': (key, elements) => ['ZADD', key, ...elements.flatMap((one) => ['1', one])],
  geo: (key, elements) => ['GEOADD', key, ...elements.flatMap((one, i) => [1 + i / 1e4, '1', one])],
  stream: (key, elements) => ['XADD', key, '*', ...elements.flatMap((one) => [one, '1'])],
  hyperloglog: (key, elements) => ['PFADD', key, ...elements],
  json: (key, elements) => ['JSON.ARRAPPEND', key, '$', ...elements.map((one) => `"${one}"`)]
}
const sizes = {
  string: 'STRLEN',
  hash: 'HLEN',
  list: 'LLEN',
  set: 'SCARD',
  'sorted-set': 'ZCARD',
  geo: 'ZCARD',
  stream: 'XLEN',
  hyperloglog: 'PFCOUNT',
  json: 'JSON.ARRLEN'
}
const types = { bitmap: 'string', generic: 'list', varve: 'hash' }
const creations = { stream: [['XGROUP', 'CREATE', 'k0', 'g', '0', 'MKSTREAM']], json: [['JSON.SET', 'k0', '$', '[]']] }
const amounts = {
  'few elements': () => [times(10, (i) => `e${i}`)],
  'many elements': () => times(200, (i) => times(1_000, (j) => `e${1_000 * i + j}`)),
  'long elements': () => times(20, (i) => [filled(MiB, i)])
}

const indexed = {
  name: 'an index',
  requests: () => [['FT.CREATE', '0', 'SCHEMA', 'e0', 'TEXT'], writes.hash('k0', ['e0'])]
}

/** Data at the key `k0`, of the type that the command takes. */
function dataOf({ group }, amount) {
  const type = types[group] ?? group
  if (group === 'search') return indexed
  if (!(type in writes)) return { name: 'nothing', requests: () => [] }
  const parts = () => (type === 'json' ? [amounts[amount]().flat()] : amounts[amount]())
  const requests = () => [...(creations[type] ?? []), ...parts().map((some) => writes[type]('k0', some))]
  const probes = [[sizes[type], 'k0'], ['PTTL', 'k0'], ...(type === 'stream' ? [['XINFO', 'GROUPS', 'k0']] : [])]
  return { name: `${type} with ${amount}`, requests, probes: amount === 'few elements' ? undefined : probes }
}

/** A valid value of a placeholder. A `#` at its end stands for the number of the repetition. */
function plainValueOf({ name, group, flags }, word) {
  if (keyWords.test(word)) return targetWords.test(word) ? 'target' : 'k#'
  if (group === 'stream' && /^(id|start|end|last-id)$/.test(word)) return { end: '+', start: '-' }[word] ?? '0-#'
  if (name === 'FT.CREATE' && /^(index|type)$/.test(word)) return word === 'type' ? 'TAG' : 'new'
  if (word === 'timeout' && flags.includes('write')) return '0.001'
  if (name === 'ZRANGESTORE' && /^m(in|ax)$/.test(word)) return word === 'min' ? '0' : '-1'
  if (name.includes('LEX') && /^m(in|ax)$/.test(word)) return word === 'min' ? '-' : '+'
  if (word === 'value' && (group === 'json' || group === 'bitmap')) return '1'
  return plainValues.get(word) ?? 'e#'
}

/**
 * Writes a request with the `wanted` parts. The `repeated` groups occur `count` times, and `special` may return the value
 * of a placeholder.
 */
function requestOf(command, syntax, { wanted = [], repeated = [], count = 0, special = () => undefined }) {
  const repeatsKeys = repeated.flatMap(partsOf).some(({ word }) => word === 'key')
  const counted = command.group === 'scripting' ? Number(repeatsKeys) * count : 1 + count
  const plainOf = ({ word }) => (countWords.test(word) ? String(counted) : plainValueOf(command, word))
  const placeholders = partsOf(syntax).filter(isPlaceholder)
  const plain = new Map(placeholders.map((part) => [part, plainOf(part)]))
  const numbered = (text, number) => (text.endsWith('#') ? text.slice(0, -1) + number : text)
  const textOf = (part, number) => special(part, number) ?? numbered(plain.get(part), number)
  const wants = (part) => wanted.includes(part) || repeated.includes(part)
  const timesOf = (group) => (repeated.some((one) => partsOf(group).includes(one)) ? count : 1)
  return wordsOf(syntax, { wants, timesOf, textOf }, command.name.split(' '))
}

const isText = (part) => isPlaceholder(part) && !countWords.test(part.word) && !sizeWords.test(part.word)
const firstOfEach = (parts) => parts.filter((part, i) => parts.findIndex(({ word }) => word === part.word) === i)
let longest
const longestValue = () => (longest ??= filled(most.valueBytes))
const only = (wanted, value) => ({ wanted: [wanted], special: (part) => (part === wanted ? value() : undefined) })

/** Whether a list must have the length of another, like the weights of ZUNION, or the keys and ids of XREAD. */
const isParallel = (group, parts) =>
  group.choices[0][0].word === 'weight' || parts.some(({ word }) => word === 'STREAMS')
const isNumber = (word) => !Number.isNaN(Number(plainValues.get(word)?.replace('inf', '1')))

/**
 * Yields the kind, the varied part, the amount of stored data and the options of `requestOf`. The commands of a group parse
 * a number in the same way, so only the first gets the longest argument for it. `longNumbers` has their placeholders.
 */
function* variationsOf(command, syntax, longNumbers) {
  const parts = partsOf(syntax)
  const hasKeys = parts.some(({ word = '' }) => keyWords.test(word))
  if (hasKeys) for (const amount of ['many elements', 'long elements']) yield [`stored ${amount}`, '', amount, {}]
  for (const part of firstOfEach(parts.filter(isText))) {
    const { word } = part
    if (keyWords.test(word)) {
      yield ['the longest key', word, 'few elements', only(part, () => filled(most.keyBytes))]
      yield ['too long a key', word, 'few elements', only(part, () => filled(MiB))]
    } else if (longNumbers.has(word)) yield ['a long number', word, 'few elements', only(part, () => '1'.repeat(MiB))]
    else yield ['the longest argument', word, 'few elements', only(part, longestValue)]
    if (isNumber(word)) longNumbers.add(word)
  }
  for (const part of firstOfEach(parts.filter((one) => isPlaceholder(one) && sizeWords.test(one.word))))
    for (const number of ['2000000', '-2000000'])
      yield ['a large number', `${part.word} ${number}`, 'many elements', only(part, () => number)]
  const groups = parts.filter((part) => part.repeats)
  const alone = groups.filter((group) => !isParallel(group, parts)).map((group) => [group])
  for (const repeated of groups.length > 1 ? [...alone, groups] : alone) {
    const words = repeated.flatMap((group) => group.choices[0])
    const label = words.map(({ word }) => word ?? '…').join(' ')
    const inner = repeated.flatMap(partsOf).filter(isText)
    const long = (part, i) => (inner.includes(part) && !plainValues.has(part.word) ? filled(2_000, i) : undefined)
    const count = Math.floor((most.arguments - 32) / words.length)
    yield ['the most arguments', label, 'few elements', { repeated, count }]
    yield ['many × long arguments', label, 'few elements', { repeated, count: 10_000, special: long }]
    if (!hasKeys) continue
    const same = (part) => (inner.includes(part) && keyWords.test(part.word) ? 'k0' : undefined)
    // A union or intersection takes long for each set, and four already overfill the heap if they are held as objects.
    const keys = command.group.endsWith('set') ? 3 : 20
    yield ['arguments × stored data', label, 'many elements', { repeated, count: keys, special: same }]
  }
}

/** @returns {import('./shape.mjs').Shape[]} */
export function commandShapes() {
  const all = [...commands.values()].flatMap((command) => [...(command.subcommands?.values() ?? [command])])
  const longNumbers = new Map(all.map(({ group }) => [group, new Set()]))
  return all
    .filter(({ name }) => !leftOut.test(name))
    .flatMap((command) => {
      const syntax = { ...parseUsage(command.usage ?? ''), repeats: false }
      const variations = variationsOf(command, syntax, longNumbers.get(command.group))
      return [...variations].map(([kind, label, amount, options]) => ({
        name: `${command.name}: ${kind}${label && ` (${label})`}`,
        kind,
        data: dataOf(command, amount),
        changesData: command.flags.includes('write'),
        requests: () => [requestOf(command, syntax, options)]
      }))
    })
}
