// Replies with the elements of collections. Long ones are sent in chunks.
import {
  announce,
  type Collection,
  drain,
  fetched,
  type Reader,
  repeat,
  type Sampled,
  sample
} from '../../../../lib/internal/collections.ts'
import type { Shape } from '../../../base/protocol/chunks.ts'
import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import { itemsReply } from '../../../base/protocol/held-items.ts'
import { arrayReply, missing, type Reply, textValue, valueReply } from '../../../base/protocol/reply.ts'
import { refuse, signedAt, syntaxError } from './arguments.ts'
import type { Opener } from './collections.ts'
import type { ArrayReply, Keyspace, ReplyOrSteps, Steps } from './keyspace.ts'
import { wholeNumberOf } from './number.ts'
import { cursorOf, invalidCursor, type OwnScanOption, scanOptionsOf } from './scan-options.ts'

/** How elements appear in a reply. */
export interface Form<Element> {
  readonly shape: Shape
  /** The number of items for each element. */
  readonly width: number
  add(array: Pick<ArrayReply, 'add'>, element: Element): void
}

export const singles = <Element>(replyOf: (element: Element) => Reply, shape: Shape = 'array'): Form<Element> => ({
  shape,
  width: 1,
  add: (array, element) => array.add(replyOf(element))
})

export const values: Form<Buffer> = singles(valueReply)

type Two<Element> = (element: Element) => readonly [Reply, Reply]

export const flatPairs = <Element>(two: Two<Element>, shape: Shape = 'array'): Form<Element> => ({
  shape,
  width: 2,
  add: (array, element) => {
    const items = two(element)
    array.add(items[0])
    array.add(items[1])
  }
})

/** In RESP3 each pair is an array. */
export const pairs = <Element>({ version }: Keyspace, two: Two<Element>): Form<Element> =>
  version === 2 ? flatPairs(two) : singles((element) => arrayReply(two(element)))

/** REQUIRES: the reader has `count` elements. */
export function* replyWith<Element>(
  db: Keyspace,
  form: Form<Element>,
  count: number,
  reader: Reader<Element>
): Steps<Reply> {
  const array = db.array(count * form.width, form.shape)
  announce(db.collections, count)
  if (count > 0) yield* drain(reader, (element) => form.add(array, element))
  return array.end()
}

/** `replyWith` for the whole reply of a command. With a few short elements, it needs neither slices nor chunks. */
function replyWithFew<Element>(db: Keyspace, form: Form<Element>, elements: readonly Element[]): Reply {
  const items: Reply[] = []
  const array = { add: (item: Reply): void => void items.push(item) }
  for (let i = 0; i < elements.length; i++) form.add(array, elements[i] as Element)
  return itemsReply(items, db.version === 2 ? 'array' : form.shape)
}

/** All elements of a hash or set. */
export function replyWithTable<Element>(db: Keyspace, form: Form<Element>, from: Collection<Element>): ReplyOrSteps {
  const elements = from.id === undefined ? from.scan(0, from.size).elements : undefined
  // The reader reports a head whose count is wrong.
  return elements?.length === from.size
    ? replyWithFew(db, form, elements)
    : replyWith(db, form, from.size, from.reader())
}

/** This much of a reply is kept while its length is not known. */
const keptBytesMax = 2 ** 20

/**
 * For a reply whose length is known only at its end. `produce` visits the elements. If they are too many to keep, it is
 * called a second time, and has to visit as many.
 */
export function* replyWithAll<Element>(
  db: Keyspace,
  form: Form<Element>,
  produce: (visit: (element: Element) => void) => Steps<void>
): Steps<Reply> {
  const kept = db.heldItems()
  let count = 0
  yield* produce((element) => {
    count++
    if (kept.weight <= keptBytesMax) form.add(kept, element)
  })
  if (kept.count === count * form.width) return kept.end(db.version === 2 ? 'array' : form.shape)
  const array = db.array(count * form.width, form.shape)
  yield* produce((element) => form.add(array, element))
  return array.end()
}

const fewMembersMax = 16

/** One item for each argument after the key. `replyOf` looks it up in the collection. */
export function replyForEach(
  db: Keyspace,
  from: Collection<unknown>,
  args: Arguments,
  replyOf: (member: Buffer) => Reply
): ReplyOrSteps {
  if (from.id !== undefined || args.length > fewMembersMax) return replyForMany(db, from, args, replyOf)
  const items: Reply[] = []
  for (let i = 1; i < args.length; i++) items.push(replyOf(argument(args, i)))
  db.collections.spend(items.length)
  return arrayReply(items)
}

function* replyForMany(...[db, from, args, replyOf]: Parameters<typeof replyForEach>): Steps<Reply> {
  const array = db.array(args.length - 1)
  announce(db.collections, args.length)
  yield* from.lookUpEach(args.slice(1), (member) => array.add(replyOf(member)))
  return array.end()
}

/** HRANDFIELD, SRANDMEMBER and ZRANDMEMBER. With the option `word`, the reply has pairs. */
export function* randomReply<Element>(
  db: Keyspace,
  args: Arguments,
  opener: Opener<Sampled<Element>>,
  option?: { readonly word: string; readonly two: Two<Element> }
): Steps<Reply> {
  const hasOption = args.length === 3 && wordOf(argument(args, 2)) === option?.word
  if (args.length > 2 && option === undefined) return syntaxError
  const asked = args.length === 1 ? 1 : signedAt(args, 1)
  if (args.length > 2 && !hasOption) return syntaxError
  const twice = hasOption ? 2n * (wholeNumberOf(argument(args, 1)) as bigint) : 0n
  if (twice >= 2n ** 63n || twice <= -(2n ** 63n)) refuse('value is out of range')
  const from = opener.read(db, argument(args, 0))
  const memberReply = (element: Element): Reply => valueReply(from.memberOf(element))
  const count = asked < 0 && from.size > 0 ? -asked : Math.min(Math.abs(asked), from.size)
  const reader = sample(from, count, asked > 0)
  if (args.length > 1)
    return yield* replyWith(db, hasOption && option ? pairs(db, option.two) : singles(memberReply), count, reader)
  let reply = missing
  yield* drain(reader, (element) => {
    reply = memberReply(element)
  })
  return reply
}

const scannedAtOnce = 256
const compactScannedMax = 10_000
/** From 7.2 on, Redis also keeps such a set compact if its members are no integers. */
const smallSetMax = { size: 128, memberBytes: 64 } as const
/** A scan ends early once it has examined this much. */
const scannedBytesMax = 2 ** 20

/** HSCAN, SSCAN and ZSCAN. */
export function* scanReply<Element>(
  db: Keyspace,
  args: Arguments,
  opener: Opener<Collection<Element> & Pick<Sampled<Element>, 'memberOf'>>,
  formOf: (isCompact: boolean) => Form<Element>,
  own?: OwnScanOption
): Steps<Reply> {
  let cursor = Math.abs(Number(cursorOf(argument(args, 1)) ?? refuse(invalidCursor)))
  const from = yield* fetched(db.collections, () => opener.read(db, argument(args, 0)))
  if (from.size === 0) return arrayReply([textValue('0'), arrayReply([])])
  const options = scanOptionsOf(args, 2, own)
  const form = options.isMembersOnly
    ? singles((one: Element) => valueReply(from.memberOf(one)))
    : formOf(from.isCompact)
  const examined: Element[] = []
  function* replyAt(next: number): Steps<Reply> {
    const { glob } = options
    const items: Reply[] = []
    const array = { add: (item: Reply): void => void items.push(item) }
    const memberOf = (element: Element): Buffer => from.memberOf(element)
    for (const element of glob === undefined ? examined : yield* glob.filter(examined, memberOf, db.collections))
      form.add(array, element)
    return arrayReply([textValue(String(next)), arrayReply(items)])
  }
  let left = options.count
  let bytes = 0
  const add = (element: Element): boolean => {
    bytes += from.bytesOf(element)
    examined.push(element)
    return bytes < scannedBytesMax
  }
  // Redis returns a compact collection at once, whatever the cursor and COUNT are.
  const isSmallSet = from.type === 'set' && cursor === 0 && from.size <= smallSetMax.size
  if (from.isCompact ? from.size <= compactScannedMax : isSmallSet) {
    let isWhole = true
    yield* drain(from.reader(), (element) => {
      isWhole &&= add(element) && (from.isCompact || from.bytesOf(element) <= smallSetMax.memberBytes)
      return isWhole
    })
    if (isWhole) return yield* replyAt(0)
    examined.length = bytes = 0
  }
  yield* repeat(db.collections, () => {
    const scanned = from.scan(cursor, Math.min(left, scannedAtOnce))
    for (const element of scanned.elements) add(element)
    left -= Math.max(1, scanned.elements.length)
    cursor = scanned.cursor
    return cursor !== 0 && left > 0 && bytes < scannedBytesMax
  })
  return yield* replyAt(cursor)
}
