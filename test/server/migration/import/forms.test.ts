// Writes random entries in all variants of the formats that programs and spreadsheets produce, and checks that an import
// reads the same entries.
import { expect, test } from 'vitest'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { fragments, type Random, randomOf } from '../../support/random.ts'
import { pairsOf, read } from './support.ts'

type Pairs = readonly (readonly [key: string, value: string])[]

const words = [
  ...['Zoë', 'Müller', 'café', 'São Paulo', 'naïve', '10 €', '“so”', 'it’s', '–', 'Ångström'],
  ...['007', '1.10', '12345678901234567890', '1e400', '2024-02-01', '1,5', 'a;b', 'a\tb', 'a|b', '"', "'", '=1+1'],
  ...['two\nlines', 'two\r\nlines', 'true', 'null', '\\n', '#', '{"a":1}', '  spaces  ']
]

const entriesOf = (random: Random): Pairs =>
  Array.from({ length: 1 + random.below(30) }, (_, i) => [
    `${random.pick(['user', 'café', 'städte', 'id'])}:${i}`,
    Array.from({ length: random.below(4) }, () => random.pick(words)).join(random.pick([' ', ', ']))
  ])

const isIn1252 = (text: string): boolean => /^[\0-\x7f\xa0-\xff€“”’–]*$/.test(text)
const signs1252: Readonly<Record<string, string>> = { '€': '\x80', '“': '\x93', '”': '\x94', '’': '\x92', '–': '\x96' }

/** The first word of each name is the value of `--encoding`. */
const encodings: Readonly<Record<string, (text: string) => Buffer>> = {
  'utf-8': (text) => Buffer.from(text),
  'utf-8 with a mark': (text) => Buffer.from(`\ufeff${text}`),
  'utf-16le': (text) => Buffer.from(text, 'utf16le'),
  'utf-16le with a mark': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'utf-16be with a mark': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  'windows-1252': (text) =>
    Buffer.from(
      text.replace(/[€“”’–]/g, (sign) => signs1252[sign] ?? sign),
      'latin1'
    )
}

interface Written {
  readonly text: string
  /** What was chosen, for the message of a failure. */
  readonly form: Readonly<Record<string, unknown>>
}

function csvOf(pairs: Pairs, random: Random): Written {
  const coin = (): boolean => random.below(2) === 0
  const form = {
    separator: random.pick([',', ';', '\t', '|']),
    lineEnds: random.pick([['\n'], ['\r\n'], ['\n', '\r\n'], ['\r']]),
    quotesAll: coin(),
    hasTitle: coin(),
    hasSepLine: coin(),
    hasBlankRows: coin(),
    hasMoreColumns: coin(),
    endsWithSeparator: coin(),
    isReversed: coin(),
    hasLastLineEnd: coin()
  }
  const { separator } = form
  const cellOf = (text: string): string =>
    form.quotesAll || text.includes(separator) || /["\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
  const rowOf = (cells: readonly string[]): string => {
    const all = form.hasMoreColumns ? [...cells, cells[0] === '' ? '' : 'more'] : cells
    return (
      (form.isReversed ? [...all].reverse() : all).map(cellOf).join(separator) +
      (form.endsWithSeparator ? separator : '')
    )
  }
  const rows = [rowOf([random.pick(['key', 'Key', 'KEY ']), 'value']), ...pairs.map(rowOf)]
  if (form.hasBlankRows) rows.splice(1 + random.below(rows.length), 0, '', rowOf(['', '']), '  ')
  if (form.hasTitle) rows.unshift('Customers of 2024', '')
  if (form.hasSepLine) rows.unshift(`sep=${separator}`)
  const text = rows.map((row) => row + random.pick(form.lineEnds)).join('')
  return { text: form.hasLastLineEnd ? text : text.replace(/\r?\n$|\r$/, ''), form }
}

function jsonOf(pairs: Pairs, random: Random): Written {
  const form = {
    lineEnd: random.pick(['\n', '\r\n', '\r', '\n\n']),
    isReversed: random.below(2) === 0,
    escapes: random.below(2) === 0
  }
  const lines = pairs.map(([key, value]) => JSON.stringify(form.isReversed ? { value, key } : { key, value }))
  const text = lines.join(form.lineEnd)
  const escaped = text.replace(/[\x80-\uffff]/g, (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return { text: form.escapes ? escaped : text, form }
}

function yamlOf(pairs: Pairs, random: Random): Written {
  const form = {
    lineEnd: random.pick(['\n', '\r\n', '\r']),
    isList: random.below(2) === 0,
    hasMarker: random.below(2) === 0
  }
  const lines = pairs.map(([key, value]) => {
    const [name, text] = [JSON.stringify(key), JSON.stringify(value)]
    return form.isList ? `- key: ${name}${form.lineEnd}  value: ${text}  # said so` : `${name}: ${text}`
  })
  return { text: [...(form.hasMarker ? ['---'] : []), ...lines].join(form.lineEnd), form }
}

const rounds = campaign('forms of imported files', { short: 100, long: 20_000, instrumented: 50 })

test.each([
  ['csv', csvOf],
  ['jsonl', jsonOf],
  ['yaml', yamlOf]
] as const)('%s in every form has the same entries', async (format, write) => {
  const random = randomOf(seedOf(`forms of ${format}`))
  for (let i = 0; i < rounds; i++) {
    const pairs = entriesOf(random)
    const { text, form } = write(pairs, random)
    const encoding = random.pick(Object.keys(encodings).filter((name) => name !== 'windows-1252' || isIn1252(text)))
    const bytes = encodings[encoding]?.(text) ?? Buffer.alloc(0)
    const found = await read(format, fragments(bytes, random, 200), { encoding: encoding.split(' ')[0] })
    expect([{ encoding, ...form }, found.fault, pairsOf(found)]).toEqual([{ encoding, ...form }, undefined, pairs])
  }
})
