// CHANGES SINCE sequence | token | START | NOW [PREFIX prefix | RANGE from to] [COUNT n] [BLOCK ms] [WITHTOKENS]
// [WITHCOLLECTIONS] [WITHMOVES]: one page of the changes of the selected database (docs/server/changes.md). The
// client asks for each page, so a slow one occupies no memory here.

import { barePoint, noBytes, type ResumePoint, rangeOfPrefix, resumePointOf } from '../../../../lib/internal/base.ts'
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  latin1Value,
  type Reply,
  valueReply
} from '../../../base/protocol/reply.ts'
import type { MoveMarker } from '../../../base/topology/shards/moves.ts'
import { slotsText } from '../../../base/topology/shards/slot-set.ts'
import { canAccessRange, NotGranted } from '../../auth/access.ts'
import { canRun } from '../../auth/command-rules.ts'
import type { ChangeLog, ChangePage } from '../../store/change-log.ts'
import { releasedTime } from '../../store/import-record.ts'
import type { Range } from '../../store/store.ts'
import { ArgumentReader } from '../base/argument-reader.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { wholeNumberOf } from '../base/number.ts'
import { onlyWith } from '../base/slots.ts'
import { rangeOf } from './range.ts'

interface Options {
  since: ResumePoint | 'START' | 'NOW'
  range: Range
  countMax: number
  blockMs: number
  withTokens: boolean
  /** It changes nothing. A client sends it because a server of 0.8.0 otherwise reports a collection as `del`. */
  withCollections: boolean
  withMoves: boolean
}

const flags = ['withTokens', 'withCollections', 'withMoves'] as const

const usage =
  'SINCE position [PREFIX prefix | RANGE from to] [COUNT changes] [BLOCK milliseconds] [WITHTOKENS] [WITHCOLLECTIONS] [WITHMOVES]'
const misuse = errorReply(`syntax error, write: CHANGES ${usage}`)
const countMax = 1_000
/** A request that waits checks this often whether its client is still there, and whether this member is up to date. */
const checkMs = 1_000
/** The longest wait. A server cannot tell whether a client that has closed its side still expects the reply. */
const blockMsMax = 60_000
/** More than any token has. */
const tokenBytesMax = 128

export const changes: Command = {
  name: 'CHANGES',
  arity: -3,
  flags: ['read', 'alone', 'blocking'],
  rangesIn: (args) => {
    const options = optionsOf(args)
    return 'kind' in options ? [] : [options.range]
  },
  *obstaclesIn(args) {
    const options = optionsOf(args)
    if ('kind' in options || options.withMoves) return
    if (numberOf(argument(args, 1)) !== undefined) yield ['sequence', options.range.gte ?? noBytes]
  },
  group: 'varve',
  summary: 'The next changes after a sequence or token, or after START or NOW, and the sequence at which to continue.',
  usage,
  serve: (caller, args) => {
    const options = optionsOf(args)
    return 'kind' in options ? options : run(caller, options)
  }
}

async function run(caller: Caller, options: Options): Promise<Reply> {
  const log = caller.server.store.changeLog
  const now = await log.now()
  const page = await nextPage(log, now, caller, options)
  if (!options.withMoves && caller.server.store.shard?.ownership !== undefined) return onlyWith('WITHMOVES')
  const withToken = (fields: Reply[], sequence: number): Reply => {
    if (options.withTokens) fields.push(latin1Value(log.tokenAt(sequence)))
    return arrayReply(fields)
  }
  const isImporting = caller.server.activity.importGuard.phase !== undefined
  const items = page.changes.map((change) => withToken(fieldsOf(change, isImporting), change.sequence))
  return withToken([integerReply(page.position), arrayReply(items)], page.position)
}

/** Without BLOCK, a page without changes reaches at least to `now`. */
async function nextPage(log: ChangeLog, now: number, caller: Caller, options: Options): Promise<ChangePage> {
  const { server, database } = caller
  const { since, range, blockMs, withMoves } = options
  const request = { database, range, withMoves, countMax: since === 'NOW' && blockMs === 0 ? 0 : options.countMax }
  let position = await log.positionOf(since, database, now)
  let checkedMs = server.monotonicMs()
  for (const endMs = checkedMs + blockMs; ;) {
    const page = await log.page(position, request)
    // The rights of the user may have changed while the request waited.
    if (!canRun(caller.access, changes) || !canAccessRange(caller.access, range)) throw new NotGranted()
    const leftMs = endMs - server.monotonicMs()
    const isOver = leftMs <= 0 && (page.position >= now || blockMs > 0)
    if (page.changes.length > 0 || isOver || caller.link.hasEnded) return page
    position = await log.wait(page, request, Math.min(leftMs, checkMs))
    if (server.monotonicMs() - checkedMs < checkMs) continue
    await log.now()
    checkedMs = server.monotonicMs()
  }
}

function fieldsOf(change: ChangePage['changes'][number], isImporting: boolean): Reply[] {
  if (change.type === 'marker')
    return markerFieldsOf(JSON.parse(change.value.toString()), change.sequence, change.timeMs)
  const items: Reply[] = [
    { kind: 'simple', text: change.type },
    integerReply(change.sequence),
    integerReply(change.timeMs)
  ]
  if (change.type === 'deleteRange') items.push(valueReply(change.range.gte), valueReply(change.range.lt ?? noBytes))
  else items.push(valueReply(change.key))
  if (change.type === 'put') items.push(valueReply(change.value))
  if (!('expiresAt' in change)) return items
  const { expiresAt = -1 } = change
  items.push(integerReply(isImporting ? releasedTime(expiresAt, 'key') : expiresAt))
  return items
}

function markerFieldsOf(marker: MoveMarker, sequence: number, timeMs: number): Reply[] {
  const items: Reply[] = [{ kind: 'simple', text: marker.type }, integerReply(sequence), integerReply(timeMs)]
  if (marker.type === 'slotsOwned') return [...items, valueReply(Buffer.from(slotsText(marker.slots)))]
  for (const text of [marker.moveId, slotsText(marker.slots), marker.shardId]) items.push(valueReply(Buffer.from(text)))
  if (marker.type === 'slotsIn')
    items.push(integerReply(marker.sourceSequence), valueReply(Buffer.from(marker.targetId)))
  return items
}

function numberOf(bytes: Buffer): number | undefined {
  const number = Number(wholeNumberOf(bytes))
  return Number.isSafeInteger(number) && number >= 0 ? number : undefined
}

function pointOf(bytes: Buffer): ResumePoint | undefined {
  const sequence = numberOf(bytes)
  return sequence === undefined ? resumePointOf(bytes.toString('latin1', 0, tokenBytesMax)) : barePoint(sequence)
}

function optionsOf(args: Arguments): Options | Reply {
  if (wordOf(argument(args, 0)) !== 'SINCE') return misuse
  const from = wordOf(argument(args, 1))
  const since = from === 'START' || from === 'NOW' ? from : pointOf(argument(args, 1))
  if (since === undefined) return errorReply('SINCE takes a sequence, a token, START or NOW')
  const options: Options = {
    since,
    range: {},
    countMax,
    blockMs: 0,
    withTokens: false,
    withCollections: false,
    withMoves: false
  }
  const seen = new Set<string>()
  for (const reader = new ArgumentReader(args, 2); !reader.isAtEnd;) {
    const option = reader.option()
    const flag = flags.find((name) => name.toUpperCase() === option)
    if (flag !== undefined && !options[flag]) {
      options[flag] = true
      continue
    }
    const setting = option === 'PREFIX' ? 'RANGE' : option
    if (reader.isAtEnd || seen.has(setting)) return misuse
    seen.add(setting)
    const value = reader.bytes()
    const number = numberOf(value)
    if (option === 'PREFIX') options.range = rangeOfPrefix(value)
    else if (option === 'RANGE' && !reader.isAtEnd) options.range = rangeOf(value, reader.bytes())
    else if (option === 'COUNT' && number) options.countMax = Math.min(number, countMax)
    else if (option === 'BLOCK' && number !== undefined) options.blockMs = Math.min(number || blockMsMax, blockMsMax)
    else return misuse
  }
  return options
}
