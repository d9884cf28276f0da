// The commands of Redis for the operations of lib/collections/api/streams/requests.ts, their replies as answers, and
// their refusals.
import {
  type CollectionRequest,
  lowIdText,
  noGroupText,
  type Row,
  type StreamArguments,
  type StreamReads,
  type StreamWrites
} from '../../lib/internal/client.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import { bytesOrNone, type Command, listOf, mapOf, numberOf } from './answers.ts'
import { ClientError } from './errors.ts'
import type { WaitingArguments } from './waits.ts'

type Answers = StreamReads & StreamWrites
type Commands = { readonly [Name in keyof Answers]: (request: CollectionRequest) => Command<Answers[Name]> }

/** More than any stream has. */
const all = 2 ** 32

const argumentsOf = ({ flags }: CollectionRequest): Required<StreamArguments> =>
  flags.stream as Required<StreamArguments>
const replyText = (reply: ReplyValue | undefined): string => String(bytesOrNone(reply))
const itemsOf = ({ items }: CollectionRequest): Buffer[] =>
  Array.from({ length: items.length }, (_, i) => items.at(i) as Buffer)

/** A long number is rounded, as in the library. */
const countOf = (reply: ReplyValue | undefined): number => (typeof reply === 'bigint' ? Number(reply) : numberOf(reply))

function rowsOf(reply: ReplyValue | undefined): Row[] {
  return (reply === null ? [] : listOf(reply)).map((entry) => {
    const [id, fields] = listOf(entry)
    return [replyText(id), fields === null ? [] : (listOf(fields) as Buffer[])]
  })
}

/** The reply of XREAD and XREADGROUP for one key: a map in RESP3, and pairs in RESP2. */
function rowsUnderKey(reply: ReplyValue): Row[] {
  if (reply === null) return []
  return rowsOf(reply instanceof Map ? [...reply.values()][0] : listOf(listOf(reply)[0])[1])
}

function readArguments(request: CollectionRequest, ...more: RequestArgument[]): RequestArgument[] {
  const { group, consumer, after = '>', limit = all } = argumentsOf(request)
  const start = request.name === 'deliver' ? ['XREADGROUP', 'GROUP', group, consumer as string] : ['XREAD']
  return [...start, 'COUNT', limit, ...more, 'STREAMS', request.keys[0], after]
}

/** The blocking command for a `readAfter` or a `deliver`. */
export const waitingStreamCommandOf = (
  request: CollectionRequest
): readonly [WaitingArguments, (reply: ReplyValue) => Row[]] => [
  (ms) => readArguments(request, 'BLOCK', ms),
  rowsUnderKey
]

export function streamRange(request: CollectionRequest): Command<Row[]> {
  const { first, last, limit = all } = argumentsOf(request)
  const [name, ...bounds] = request.flags.isLast ? ['XREVRANGE', last, first] : ['XRANGE', first, last]
  return [[name as string, request.keys[0], ...bounds, 'COUNT', limit], rowsOf]
}

/** The rest of a range after a page; undefined if there is none. */
export function rangeAfter(
  request: CollectionRequest<'range'>,
  page: readonly Row[]
): CollectionRequest<'range'> | undefined {
  const { first, last, limit = all } = argumentsOf(request)
  const [id] = page.at(-1) as Row
  const { isLast } = request.flags
  if (page.length >= limit || id === (isLast ? first : last)) return undefined
  const stream = { first: isLast ? first : `(${id}`, last: isLast ? `(${id}` : last, limit: limit - page.length }
  return { ...request, flags: { ...request.flags, stream } }
}

function trimArguments(request: CollectionRequest): RequestArgument[] {
  const { keep, isApproximate } = argumentsOf(request)
  if (keep === undefined) return []
  const word = typeof keep === 'number' ? 'MAXLEN' : 'MINID'
  return isApproximate ? [word, '~', keep, 'LIMIT', 0] : [word, keep]
}

const groupArguments = (word: string, request: CollectionRequest): RequestArgument[] => [
  'XGROUP',
  word,
  request.keys[0],
  argumentsOf(request).group
]

/** Redis has no commands without ids. No entry has this one, so the command still checks the key and the group. */
const idsOf = (request: CollectionRequest): RequestArgument[] =>
  request.items.length === 0 ? ['0-0'] : itemsOf(request)

export const streamCommands: Commands = {
  readAfter: (request) => [readArguments(request), rowsUnderKey],
  streamInfo: ({ keys }) => [
    ['XINFO', 'STREAM', keys[0]],
    (reply) => {
      const info = mapOf(reply)
      const size = numberOf(info.get('length'))
      return {
        size,
        firstId: size === 0 ? undefined : replyText(info.get('recorded-first-entry-id')),
        lastId: replyText(info.get('last-generated-id')),
        entriesAdded: countOf(info.get('entries-added')),
        groups: numberOf(info.get('groups'))
      }
    }
  ],
  groups: ({ keys }) => [
    ['XINFO', 'GROUPS', keys[0]],
    (reply) =>
      listOf(reply)
        .map(mapOf)
        .map((info) => ({
          name: replyText(info.get('name')),
          consumers: numberOf(info.get('consumers')),
          pending: numberOf(info.get('pending')),
          lastDeliveredId: replyText(info.get('last-delivered-id')),
          lag: info.get('lag') === null ? undefined : countOf(info.get('lag'))
        }))
  ],
  consumers: (request) => [
    ['XINFO', 'CONSUMERS', request.keys[0], argumentsOf(request).group],
    (reply) =>
      listOf(reply)
        .map(mapOf)
        .map((info) => ({
          name: replyText(info.get('name')),
          pending: numberOf(info.get('pending')),
          idleMs: numberOf(info.get('idle'))
        }))
  ],
  pending(request) {
    const { group, consumer, idleMs, first, last, limit = all } = argumentsOf(request)
    return [
      [
        'XPENDING',
        request.keys[0],
        group,
        'IDLE',
        idleMs,
        first,
        last,
        limit,
        ...(consumer === undefined ? [] : [consumer])
      ],
      (reply) =>
        listOf(reply)
          .map(listOf)
          .map(([id, owner, idle, deliveries]) => ({
            id: replyText(id),
            consumer: replyText(owner),
            idleMs: numberOf(idle),
            deliveries: countOf(deliveries)
          }))
    ]
  },
  addEntry: (request) => [
    ['XADD', request.keys[0], ...trimArguments(request), argumentsOf(request).id ?? '*', ...itemsOf(request)],
    replyText
  ],
  deleteEntries: (request) => [['XDEL', request.keys[0], ...idsOf(request)], numberOf],
  trimEntries: (request) => [['XTRIM', request.keys[0], ...trimArguments(request)], numberOf],
  createGroup: (request) => [
    [...groupArguments('CREATE', request), argumentsOf(request).after as string, 'MKSTREAM'],
    () => true
  ],
  moveGroup: (request) => [
    [...groupArguments('SETID', request), argumentsOf(request).after as string],
    () => undefined
  ],
  deleteGroup: (request) => [groupArguments('DESTROY', request), (reply) => numberOf(reply) === 1],
  deleteConsumer: (request) => [
    [...groupArguments('DELCONSUMER', request), argumentsOf(request).consumer as string],
    numberOf
  ],
  deliver: (request) => [readArguments(request), rowsUnderKey],
  acknowledge: (request) => [['XACK', request.keys[0], argumentsOf(request).group, ...idsOf(request)], numberOf],
  claim(request) {
    const { group, consumer, idleMs } = argumentsOf(request)
    return [['XCLAIM', request.keys[0], group, consumer as string, idleMs, ...idsOf(request)], rowsOf]
  }
}

/** Returns the answer that a refusal stands for, or throws the error of the call. Undefined for other refusals. */
export function afterRefusal(
  error: ClientError,
  request: CollectionRequest,
  shownKey: string
): { readonly answer: unknown } | undefined {
  const { reply, message } = error
  if (reply === undefined) return undefined
  const { name, flags } = request
  const details = { cause: error, reply }
  if (reply === 'BUSYGROUP') return { answer: false }
  if (name === 'addEntry' && /^The (ID specified in XADD|stream has exhausted)/.test(message))
    throw new ClientError('REFUSED', lowIdText(shownKey, flags.stream?.id), details)
  const lacksKey = /^(no such key|The XGROUP subcommand requires the key|the stream key no longer exists)/.test(message)
  if (!lacksKey && reply !== 'NOGROUP') return undefined
  if (name === 'streamInfo' || name === 'groups') return { answer: name === 'groups' ? [] : undefined }
  if (name === 'deleteGroup') return { answer: false }
  throw new ClientError('NO_GROUP', noGroupText(shownKey, flags.stream?.group as string), details)
}
