// Translates a command of an append-only file into commands of the scratch server. That concerns the commands and options
// of versions after Redis 7.0, and forms that Redis takes only from its own log.
//
// Redis logs a conditional write only if its condition held, so the conditions are left out.
import { randomBytes } from 'node:crypto'
import { type Arguments, type CommandRequest, wordOf } from '../../../../base/protocol/description.ts'
import { hasTemplate, noTemplates } from '../../../../base/rdb/read-value.ts'
import { smallNumberOf } from '../../../../core/commands/base/number.ts'
import { isIndexCommand } from '../search-indexes.ts'
import { deletesEmptyDocuments, rdbVersions, type SourceVersion } from './source-version.ts'

/** The beginning of the keys and values that the replay makes for itself. No file can know it. */
export const ownPrefix = randomBytes(16)

/** Undefined if the command needs no translation. A text is the reason why there is none. */
type Translation = (args: Arguments, version: SourceVersion) => readonly CommandRequest[] | string | undefined

const request = (name: string, ...words: (Buffer | string | Arguments)[]): CommandRequest => ({
  name,
  args: words.flat().map((word) => (typeof word === 'string' ? Buffer.from(word) : word))
})

const wordAt = (args: Arguments, at: number): string => (at < args.length ? wordOf(args[at] as Buffer) : '')
const countAt = (args: Arguments, at: number): number => (at < args.length && smallNumberOf(args[at] as Buffer)) || 0

/** The clock of the scratch database. An expiry time has to be later, because Redis expires nothing while it loads. */
export const scratchTimeMs = 1
const afterScratchTime = Buffer.from(String(scratchTimeMs + 1))
const laterTime = (time: Buffer): Buffer =>
  (time.length === 1 || time[0] === 0x2d) && Number(String(time)) <= scratchTimeMs ? afterScratchTime : time

const expireAt =
  (name: string): Translation =>
  (args) =>
    args.length < 2 ? undefined : [{ name, args: args.with(1, laterTime(args[1] as Buffer)) }]

function setOptionsOf(args: Arguments, from: number): Buffer[] {
  const options: Buffer[] = []
  for (let at = from; at < args.length; at++) {
    const word = wordAt(args, at)
    if (/^IF(D?EQ|D?NE)$/.test(word)) at++
    else if (word !== 'GET') options.push(args[at] as Buffer)
    if (word === 'PXAT' && at + 1 < args.length) options.push(laterTime(args[++at] as Buffer))
  }
  return options
}

const set: Translation = (args) =>
  args.length <= 2
    ? undefined
    : [{ name: 'SET', args: [args[0] as Buffer, args[1] as Buffer, ...setOptionsOf(args, 2)] }]

/** MSETEX count key value … [NX | XX] [expiry] */
const msetex: Translation = (args) => {
  const count = countAt(args, 0)
  if (count < 1 || 1 + 2 * count > args.length) return undefined
  const options = setOptionsOf(args, 1 + 2 * count).filter((option) => !/^[NX]X$/.test(wordOf(option)))
  return Array.from({ length: count }, (_, i) => request('SET', args.slice(1 + 2 * i, 3 + 2 * i), options))
}

/**
 * key … FIELDS count field … with options on either side. Each field takes `width` arguments. The conditions of HSETEX
 * are left out, because they have held, and may have depended on a field that had expired but was not removed yet.
 */
const withFields =
  (name: string, width: number): Translation =>
  (args) => {
    const at = args.findIndex((word, i) => i > 0 && wordOf(word) === 'FIELDS')
    if (at < 0) return undefined
    const end = at + 2 + width * countAt(args, at + 1)
    const options = setOptionsOf([...args.slice(1, at), ...args.slice(end)], 0)
    return [
      request(
        name,
        args.slice(0, 1),
        options.filter((word) => !/^F?[NX]X$/.test(wordOf(word))),
        args.slice(at, end)
      )
    ]
  }

/** Redis turns `MAXLEN ~` into `MAXLEN =` and keeps the LIMIT, which has no meaning then. */
const trimming =
  (name: string): Translation =>
  (args) => {
    const options: Buffer[] = []
    let at = 1
    let isApproximate = false
    let isIdempotent = false
    for (let width = 0; at < args.length; at += width) {
      const word = wordAt(args, at)
      const sign = word === 'MAXLEN' || word === 'MINID' ? wordAt(args, at + 1) : undefined
      width = sign === '=' || sign === '~' ? 3 : (optionWidths.get(word) ?? 0)
      if (width === 0) break
      isApproximate ||= sign === '~'
      isIdempotent ||= word.startsWith('IDMP')
      if (word === 'LIMIT' ? isApproximate : !word.startsWith('IDMP')) options.push(...args.slice(at, at + width))
    }
    if (at === 1) return undefined
    // An XADD that Redis has recognised as repeated is logged without an id.
    if (isIdempotent && wordAt(args, at) === '*') return []
    return [{ name, args: [args[0] as Buffer, ...options, ...args.slice(at)] }]
  }

/** IDMP and IDMPAUTO let Redis recognise a repeated XADD for a short time, and are no part of the entry. */
const optionWidths: ReadonlyMap<string, number> = new Map(
  Object.entries({
    MAXLEN: 2,
    MINID: 2,
    LIMIT: 2,
    NOMKSTREAM: 1,
    KEEPREF: 1,
    DELREF: 1,
    ACKED: 1,
    IDMP: 3,
    IDMPAUTO: 2
  })
)

/** Since Redis 7.2, XCLAIM creates its consumer also if the entry has been deleted. */
const xclaim: Translation = (args, { rdb = rdbVersions.redis72 }) =>
  rdb >= rdbVersions.redis72 ? [{ name: 'AOF.XCLAIM', args }] : undefined

/** Only Redis 8 lowers ENTRIESREAD to the number of all entries that were added, as varve does. */
const xgroup: Translation = (args, { rdb = 0 }) => {
  const at = args.findLastIndex((_, i) => i > 3 && wordAt(args, i - 1) === 'ENTRIESREAD')
  if (at < 5 || (rdb >= rdbVersions.redis8 && rdb < rdbVersions.valkey)) return undefined
  return [{ name: 'XGROUP', args }, request('AOF.XSETREAD', [...args.slice(1, 3), ...args.slice(at, at + 1)])]
}

const jsonDel: Translation = (args, version) =>
  args.length < 2 || deletesEmptyDocuments(version) ? undefined : [{ name: 'AOF.JSON.DEL', args }]

/** The key may hold an empty document that the source has deleted. At another path, NX selects among the matches. */
const jsonSet: Translation = (args) =>
  args.length === 4 && wordAt(args, 3) === 'NX' && /^[$.]$/.test(wordAt(args, 1))
    ? [{ name: 'JSON.SET', args: args.slice(0, 3) }]
    : undefined

/** Redis logs HIMPORT as RESTORE, with a payload that has no checksum. */
const restore: Translation = (args) => (hasTemplate(args[2]?.[0] ?? 0) ? noTemplates : undefined)

const all = (names: string, translation: Translation): [string, Translation][] =>
  names.split(' ').map((name) => [name, translation])

const translations: ReadonlyMap<string, Translation> = new Map([
  ['SET', set],
  ['MSETEX', msetex],
  ['EXPIREAT', expireAt('EXPIREAT')],
  ['PEXPIREAT', expireAt('PEXPIREAT')],
  ['HEXPIREAT', expireAt('HEXPIREAT')],
  ['HPEXPIREAT', expireAt('HPEXPIREAT')],
  ['HSETEX', withFields('HSETEX', 2)],
  ['HGETEX', withFields('HGETEX', 1)],
  ['XADD', trimming('XADD')],
  ['XTRIM', trimming('XTRIM')],
  ['XCLAIM', xclaim],
  ['XGROUP', xgroup],
  ['RESTORE', restore],
  ['JSON.SET', jsonSet],
  ...all('JSON.DEL JSON.FORGET', jsonDel),
  ['XNACK', () => 'varve has no pending entries without a consumer'],
  ...all('DELEX DELIFEQ', (args) => [request('DEL', args.slice(0, 1))]),
  // These change nothing that varve stores.
  ...all('XCFGSET XIDMPRECORD PUBLISH SPUBLISH PING DISCARD', () => [])
])

/** Returns the requests that have the effect of the command, or the reason why there are none. */
export const translate = (command: CommandRequest, version: SourceVersion): readonly CommandRequest[] | string =>
  translations.get(command.name)?.(command.args, version) ?? (isIndexCommand(command.name) ? [] : [command])
