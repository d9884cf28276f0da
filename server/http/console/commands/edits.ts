// The edits that the view of keys offers, as the checks and writes of a transaction. The page names an edit in the field
// `edit`, and sends what it showed: the `type` of the key, the `oldName`, `oldValue` or `oldScore` of an element, and
// the `oldExpiresAt` of a key or a field, which may be `never`.
import { randomBytes } from 'node:crypto'
import { scoreText } from '../../../base/protocol/printable.ts'
import type { ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../../base/protocol/resp-requests.ts'
import { HttpError } from '../../answer.ts'
import type { KeyType } from '../data/reading.ts'
import { bytesIn, countIn, type Fields } from '../request.ts'

type Words = readonly RequestArgument[]

export interface Check {
  readonly read: Words
  readonly holds: (reply: ReplyValue) => boolean
  readonly fault: string
  /** The check is left out if the user may not run its command. */
  readonly isOptional?: boolean
}

export interface Plan {
  readonly watched: readonly Buffer[]
  readonly checks: readonly Check[]
  /** An addition precedes a removal, because a collection that becomes empty loses its expiry time. */
  readonly writes: readonly Words[]
}

interface Edit {
  /** The page offers the edit to users that may run this command. */
  readonly command: string
  readonly plan: (key: Buffer, fields: Fields) => Pick<Plan, 'writes'> & Partial<Plan>
}

const changed = 'The value has changed since it was loaded.'

const equals = (read: Words, expected: Buffer): Check => ({
  read,
  holds: (reply) => Buffer.isBuffer(reply) && reply.equals(expected),
  fault: changed
})
const exists = (read: Words): Check => ({ read, holds: (reply) => reply !== null && reply !== 0, fault: changed })
const isFree = (read: Words, noun: string): Check => ({
  read,
  holds: (reply) => reply === null || reply === 0,
  fault: `A ${noun} with this name exists already.`
})

const numberOf = (text: string): number => Number(text.replace(/^([+-]?)inf(inity)?$/i, '$1Infinity'))

/** It is checked here, because a transaction goes on after a write that fails. */
function scoreIn(fields: Fields, name: string): number {
  const text = (fields[name] ?? '').trim()
  if (/^[+-]?inf(inity)?$/i.test(text)) return numberOf(text)
  if (/^[+-]?[\d.][\d.e+-]*$/i.test(text) && Number.isFinite(Number(text))) return Number(text)
  throw new HttpError(400, 'The score must be a number, inf or -inf.')
}

/** It is checked here, because a transaction would write the key or field although its expiry fails. */
const ttlMsMax = 1_000 * 365 * 86_400_000

function ttlIn(fields: Fields): number | undefined {
  if (fields['ttlMs'] === undefined) return undefined
  const ms = Number(fields['ttlMs'])
  if (Number.isInteger(ms) && ms > 0 && ms <= ttlMsMax) return ms
  throw new HttpError(400, 'The time to live must be above 0, and at most 1 000 years.')
}

/** `shown` is a time or `never`. A user that may not read the time can still set it. */
function expiresAsShown(read: Words, shown: string | undefined): Check[] {
  if (shown === undefined) return []
  const atMs = shown === 'never' ? -1 : Number(shown)
  const fault = 'The expiry has changed since it was loaded.'
  return [{ read, holds: (reply) => Number(reply) === atMs, fault, isOptional: true }]
}

/** The edits of the elements that have names: in hashes, sets and sorted sets. */
function namedEdits(
  [addCommand, findCommand, removeCommand]: readonly [string, string, string],
  noun: string,
  argumentsOf: (name: Buffer, fields: Fields) => Words,
  isUnchanged: (key: Buffer, name: Buffer, fields: Fields) => Check | undefined
): Record<string, Edit> {
  const add = (key: Buffer, fields: Fields): Words => [addCommand, key, ...argumentsOf(bytesIn(fields, 'name'), fields)]
  const isNew = (key: Buffer, fields: Fields): Check => isFree([findCommand, key, bytesIn(fields, 'name')], noun)
  const remove = (key: Buffer, fields: Fields): Words => [removeCommand, key, bytesIn(fields, 'oldName')]
  const isAsShown = (key: Buffer, fields: Fields): Check => {
    const name = bytesIn(fields, 'oldName')
    return isUnchanged(key, name, fields) ?? exists([findCommand, key, name])
  }
  return {
    add: { command: addCommand, plan: (key, fields) => ({ checks: [isNew(key, fields)], writes: [add(key, fields)] }) },
    change: {
      command: addCommand,
      plan: (key, fields) =>
        bytesIn(fields, 'name').equals(bytesIn(fields, 'oldName'))
          ? { checks: [isAsShown(key, fields)], writes: [add(key, fields)] }
          : { checks: [isAsShown(key, fields), isNew(key, fields)], writes: [add(key, fields), remove(key, fields)] }
    },
    remove: {
      command: removeCommand,
      plan: (key, fields) => ({ checks: [isAsShown(key, fields)], writes: [remove(key, fields)] })
    }
  }
}

/** An edit of one command, which needs no check. */
const plain = (command: string, argumentsOf: (fields: Fields) => Words): Edit => ({
  command,
  plan: (key, fields) => ({ writes: [[...command.split(' '), key, ...argumentsOf(fields)]] })
})

const isAtIndex = (key: Buffer, fields: Fields): Check =>
  equals(['LINDEX', key, countIn(fields, 'index')], bytesIn(fields, 'oldValue'))

/** A change gives the field the time to live `ttlMs`, or keeps the time `expiresAt` that the page showed, which may be `never`. */
function withFieldExpiry(edits: Record<string, Edit>): Record<string, Edit> {
  const change = edits['change'] as Edit
  const plan: Edit['plan'] = (key, fields) => {
    const { checks: others = [], writes } = change.plan(key, fields)
    const { expiresAt, oldExpiresAt = expiresAt } = fields
    const read = ['HPEXPIRETIME', key, 'FIELDS', 1, bytesIn(fields, 'oldName')]
    const checks = [...others, ...expiresAsShown(read, oldExpiresAt)]
    const expiring = (command: string, ms: number) => [
      ...writes,
      [command, key, ms, 'FIELDS', 1, bytesIn(fields, 'name')]
    ]
    const ttlMs = ttlIn(fields)
    if (ttlMs !== undefined) return { checks, writes: expiring('HPEXPIRE', ttlMs) }
    if (expiresAt === undefined || expiresAt === 'never') return { checks, writes }
    return { checks, writes: expiring('HPEXPIREAT', countIn(fields, 'expiresAt')) }
  }
  return { ...edits, change: { ...change, plan } }
}

const editsByType: Readonly<Record<KeyType, Readonly<Record<string, Edit>>>> = {
  string: {
    change: {
      command: 'SET',
      plan: (key, fields) => ({
        checks: [equals(['GET', key], bytesIn(fields, 'oldValue'))],
        writes: [['SET', key, bytesIn(fields, 'value'), 'KEEPTTL']]
      })
    }
  },
  hash: withFieldExpiry(
    namedEdits(
      ['HSET', 'HEXISTS', 'HDEL'],
      'field',
      (name, fields) => [name, bytesIn(fields, 'value')],
      // A value that is too long to be shown can still be removed.
      (key, name, fields) =>
        fields['edit'] === 'remove' && fields['oldValue'] === undefined
          ? undefined
          : equals(['HGET', key, name], bytesIn(fields, 'oldValue'))
    )
  ),
  set: namedEdits(
    ['SADD', 'SISMEMBER', 'SREM'],
    'member',
    (name) => [name],
    () => undefined
  ),
  zset: namedEdits(
    ['ZADD', 'ZSCORE', 'ZREM'],
    'member',
    (name, fields) => [scoreText(scoreIn(fields, 'score')), name],
    (key, name, fields) => {
      const shown = scoreIn(fields, 'oldScore')
      const holds = (reply: ReplyValue): boolean => reply !== null && numberOf(String(reply)) === shown
      return { read: ['ZSCORE', key, name], holds, fault: changed }
    }
  ),
  list: {
    add: {
      command: 'RPUSH',
      plan: (key, fields) => ({
        writes: [[fields['end'] === 'head' ? 'LPUSH' : 'RPUSH', key, bytesIn(fields, 'value')]]
      })
    },
    change: {
      command: 'LSET',
      plan: (key, fields) => ({
        checks: [isAtIndex(key, fields)],
        writes: [['LSET', key, countIn(fields, 'index'), bytesIn(fields, 'value')]]
      })
    },
    remove: {
      command: 'LREM',
      // No command removes by index, and the list may have the value more than once. LREM searches from the nearer `end`.
      plan: (key, fields) => {
        const mark = randomBytes(16).toString('hex')
        const writes = [
          ['LSET', key, countIn(fields, 'index'), mark],
          ['LREM', key, fields['end'] === 'tail' ? -1 : 1, mark]
        ]
        return { checks: [isAtIndex(key, fields)], writes }
      }
    }
  },
  stream: {
    add: plain('XADD', ({ id, pairs = '' }) => [
      id || '*',
      ...pairs.split(',').map((item) => Buffer.from(item, 'base64'))
    ]),
    remove: plain('XDEL', ({ id = '' }) => [id]),
    addGroup: plain('XGROUP CREATE', (fields) => [bytesIn(fields, 'group'), fields['id'] || '$']),
    removeGroup: plain('XGROUP DESTROY', (fields) => [bytesIn(fields, 'group')]),
    removeConsumer: plain('XGROUP DELCONSUMER', (fields) => [bytesIn(fields, 'group'), bytesIn(fields, 'oldName')]),
    acknowledge: plain('XACK', (fields) => [bytesIn(fields, 'group'), fields['id'] ?? ''])
  }
}

const keyEdits: Readonly<Record<string, Edit>> = {
  delete: plain('DEL', () => []),
  expire: {
    command: 'PEXPIRE',
    plan: (key, fields) => {
      const ms = ttlIn(fields)
      const checks = expiresAsShown(['PEXPIRETIME', key], fields['oldExpiresAt'])
      return { checks, writes: [ms === undefined ? ['PERSIST', key] : ['PEXPIRE', key, ms]] }
    }
  },
  rename: {
    command: 'RENAMENX',
    plan: (key, fields) => {
      const name = bytesIn(fields, 'name')
      return { watched: [key, name], checks: [isFree(['EXISTS', name], 'key')], writes: [['RENAMENX', key, name]] }
    }
  }
}

const editsOf = (type: KeyType): Readonly<Record<string, Edit>> => ({ ...keyEdits, ...editsByType[type] })

export const allowedEdits = (type: KeyType, mayRun: (command: string) => boolean): string[] =>
  Object.entries(editsOf(type)).flatMap(([name, { command }]) => (mayRun(command) ? [name] : []))

const creations = (['string', 'hash', 'list', 'set', 'zset', 'stream'] as const).map((type) => ({
  type,
  edit: editsByType[type]['add'] ?? plain('SET', (fields) => [bytesIn(fields, 'value')])
}))

export const creatableTypes = (mayRun: (command: string) => boolean): KeyType[] =>
  creations.flatMap(({ type, edit }) => (mayRun(edit.command) ? [type] : []))

export function planOf(fields: Fields): Plan {
  const { edit = '' } = fields
  const key = bytesIn(fields, 'key')
  const creation = creations.find(({ type }) => type === fields['type'])
  if (creation === undefined) throw new HttpError(400, 'The type must be string, hash, list, set, zset or stream.')
  if (edit === 'create') {
    const ms = ttlIn(fields)
    const writes = [...creation.edit.plan(key, fields).writes, ...(ms === undefined ? [] : [['PEXPIRE', key, ms]])]
    return { watched: [key], checks: [isFree(['EXISTS', key], 'key')], writes }
  }
  const { type } = creation
  const edits = editsOf(type)
  if (!Object.hasOwn(edits, edit)) throw new HttpError(400, `A key of the type ${type} has no such edit.`)
  const { watched = [key], checks = [], writes } = (edits[edit] as Edit).plan(key, fields)
  // Without this check, an addition would bring back an expired key, and without its expiry time.
  const fault = 'The key was deleted or replaced, or has expired.'
  return { watched, checks: [{ read: ['TYPE', key], holds: (reply) => reply === type, fault }, ...checks], writes }
}
