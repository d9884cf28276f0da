// What a user may do: its commands (command-rules.ts), and grants of keys and channels. These are pure values and functions.
//
//   none < read < write < admin        each role includes those before it
//   app:*                              grants every key (or channel) that begins with "app:"
//   app:counter                        grants this key alone
//   *                                  grants all keys

import { isEmpty, keyAfter, type PageRange, prefixEnd } from '../../../lib/internal/base.ts'
import type { Key, Range } from '../store/store.ts'
import type { Role } from './categories.ts'
import { type Commands, canRun, hasRole, isAllowing, isPartialRole, standIn } from './command-rules.ts'

/** What a command does with a key, as bits. With `any` it neither returns the value nor changes it, as EXISTS. */
export const needs = { any: 0, read: 1, write: 2 } as const
export type Need = number

export interface Grant {
  readonly bytes: Buffer
  /** True: the grant is for the name `bytes` alone. False: it is for all names that begin with `bytes`. */
  readonly isExact: boolean
  /** Without it, the keys may be read and written. */
  readonly only?: 'read' | 'write'
}

export interface Access extends Commands {
  readonly keys: readonly Grant[]
  readonly channels: readonly Grant[]
  /** Every key may be read and written. */
  readonly isEveryKey: boolean
  /** Some grant is only for reading or only for writing. */
  readonly hasOneWayKeys: boolean
  readonly isEveryChannel: boolean
  /** The user has all commands, keys and channels, so requests need no further checks. */
  readonly isUnrestricted: boolean
}

export function accessOf(
  role: Role,
  keys: readonly Grant[],
  channels: readonly Grant[],
  rules: readonly string[] = []
): Access {
  const isEveryKey = keys.some((grant) => isEverything(grant) && grant.only === undefined)
  const isEveryChannel = channels.some(isEverything)
  return {
    role,
    rules,
    keys,
    channels,
    isEveryKey,
    hasOneWayKeys: keys.some(({ only }) => only !== undefined),
    isEveryChannel,
    isUnrestricted: role === 'admin' && rules.length === 0 && isEveryKey && isEveryChannel
  }
}

const isEverything = ({ bytes, isExact }: Grant): boolean => bytes.length === 0 && !isExact
const everything: Grant = { bytes: Buffer.alloc(0), isExact: false }

/** The access of every connection as long as no users exist. */
export const fullAccess: Access = accessOf('admin', [everything], [everything])
/** The access of connections that have not logged in. */
export const noAccess: Access = accessOf('none', [], [])

const meets = ({ only }: Grant, need: Need): boolean => only === undefined || (need & ~needs[only]) === 0

/** As in Redis, one grant has to meet the whole need. */
export const canAccessKey = ({ isEveryKey, keys }: Access, key: Key, need: Need = needs.read): boolean =>
  isEveryKey || keys.some((grant) => meets(grant, need) && covers(grant, key))

/** Only such a user gets counts, plans and messages that depend on all keys. */
export const readsAllKeys = ({ isEveryKey, keys }: Access): boolean =>
  isEveryKey || keys.some((grant) => isEverything(grant) && meets(grant, needs.read))

const fastRead = standIn('', 'read', 'fast')

const withoutReads = /^\+@(only-|transaction$|scripting$)/

const hasSingleReads = ({ rules }: Access): boolean =>
  rules.some(isPartialRole)
    ? rules.some((rule) => isAllowing(rule) && !withoutReads.test(rule))
    : rules.some(isAllowing)

/** Whether tracking and notifications may name the key. A user with single commands may have cached it. */
export const canObserveKey = (access: Access, key: Key): boolean =>
  (hasRole(access, 'read') || canRun(access, fastRead) || hasSingleReads(access)) && canAccessKey(access, key)

const monitor = standIn('MONITOR', 'admin')

/** MONITOR shows the keys, values and messages of all users. */
export const canMonitor = (access: Access): boolean =>
  canRun(access, monitor) && access.isEveryChannel && readsAllKeys(access)

export const canAccessChannel = ({ isEveryChannel, channels }: Access, channel: Key): boolean =>
  isEveryChannel || channels.some((grant) => covers(grant, channel))

/**
 * Whether every channel that a glob pattern can match is granted. A prefix grant has to cover the part of the pattern
 * before its first wildcard.
 */
export function canAccessPattern({ isEveryChannel, channels }: Access, pattern: Key): boolean {
  if (isEveryChannel) return true
  const wildcard = pattern.findIndex((byte) => wildcards.has(byte))
  if (wildcard === -1) return channels.some((grant) => covers(grant, pattern))
  const start = pattern.subarray(0, wildcard)
  return channels.some(({ bytes, isExact }) => !isExact && startsWith(start, bytes))
}

const wildcards: ReadonlySet<number> = new Set(Buffer.from('*?[\\'))

/** Whether one grant covers every key of the range. */
export function canAccessRange({ isEveryKey, keys }: Access, { gte, lt }: Range, need: Need = needs.read): boolean {
  if (isEveryKey) return true
  return keys.some((grant) => {
    const { bytes, isExact } = grant
    if (isExact || !meets(grant, need)) return false
    if (gte === undefined || lt === undefined) return bytes.length === 0
    if (!startsWith(gte, bytes)) return false
    const end = prefixEnd(bytes)
    return end === undefined || Buffer.compare(lt, end) <= 0
  })
}

/** The keys that may be read, as sorted ranges that do not overlap. */
export function grantedRanges({ keys }: Access): readonly Range[] {
  const sorted = keys
    .filter((grant) => meets(grant, needs.read))
    .sort((a, b) => Buffer.compare(a.bytes, b.bytes) || Number(a.isExact) - Number(b.isExact))
  const ranges: Range[] = []
  let last: Grant | undefined
  for (const grant of sorted) {
    // In sorted order, a prefix grant stands directly before all grants that it covers, so those can be skipped.
    if (last !== undefined && covers(last, grant.bytes) && (!last.isExact || grant.isExact)) continue
    last = grant
    const end = grant.isExact ? keyAfter(grant.bytes) : prefixEnd(grant.bytes)
    ranges.push(end === undefined ? { gte: grant.bytes } : { gte: grant.bytes, lt: end })
  }
  return ranges
}

/** Access was refused: an expected answer to a request, not a fault of the server. */
export class NotGranted extends Error {
  constructor() {
    super('this user has no permissions to access one of the keys used as arguments')
  }
}

export interface GrantedPart {
  readonly part: PageRange
  /** The rest of the whole range, given the rest of the part. */
  restAfter(rest: PageRange | undefined): PageRange | undefined
}

/** The first part of a range, in the direction of reading, that may be read; undefined if none may. */
export function grantedPart(access: Access, range: PageRange): GrantedPart | undefined {
  if (readsAllKeys(access)) return { part: range, restAfter: (rest) => rest }
  const granted = grantedRanges(access)
  for (const { gte, lt } of range.reverse === true ? granted.toReversed() : granted) {
    const part = {
      ...range,
      ...(gte && isBelow(range.gte, gte) && { gte }),
      ...(lt && isBelow(lt, range.lt) && { lt })
    }
    if (isEmpty(part)) continue
    const restAfter = (rest: PageRange | undefined): PageRange | undefined => {
      const bound = range.reverse === true ? (rest?.lt ?? part.gte) : (rest?.gte ?? part.lt)
      return bound && (range.reverse === true ? { ...range, lt: bound } : { ...range, gte: bound })
    }
    return { part, restAfter }
  }
  return undefined
}

/** A missing first bound is the start of all keys, a missing second one their end. */
const isBelow = (one: Key | undefined, other: Key | undefined): boolean =>
  one === undefined || other === undefined || Buffer.compare(one, other) < 0

const covers = ({ bytes, isExact }: Grant, key: Key): boolean =>
  isExact ? Buffer.compare(bytes, key) === 0 : startsWith(key, bytes)

function startsWith(bytes: Key, prefix: Key): boolean {
  if (bytes.length < prefix.length) return false
  for (let i = 0; i < prefix.length; i++) if (bytes[i] !== prefix[i]) return false
  return true
}

/** Parses a grant such as `app:*` or `app:counter`; undefined if the text is neither form. */
export function parseGrant(text: Buffer): Grant | undefined {
  const isExact = text.at(-1) !== star
  const bytes = isExact ? text : text.subarray(0, -1)
  if (bytes.some((byte) => wildcards.has(byte)) || (isExact && bytes.length === 0)) return undefined
  return { bytes: Buffer.from(bytes), isExact }
}

const star = 0x2a

export const grantText = ({ bytes, isExact }: Grant): string => `${bytes.toString('latin1')}${isExact ? '' : '*'}`

/** Parses a rule such as `~app:*`, `%R~app:*`, `%W~app:*` or `%RW~app:*`. */
export function parseKeyRule(rule: Buffer): Grant | undefined {
  const [head, letters = 'RW'] = /^(?:%([RW]{1,2}))?~/i.exec(rule.toString('latin1', 0, 4)) ?? []
  const grant = head === undefined ? undefined : parseGrant(rule.subarray(head.length))
  const reads = /r/i.test(letters)
  const writes = /w/i.test(letters)
  return grant === undefined || (reads && writes) ? grant : { ...grant, only: reads ? 'read' : 'write' }
}

export const keyRuleOf = (grant: Grant): string =>
  `${grant.only === undefined ? '' : grant.only === 'read' ? '%R' : '%W'}~${grantText(grant)}`
