// The commands that inspect or rename keys of any type, as in Redis: EXISTS, TOUCH, TYPE, MEMORY USAGE, OBJECT, RENAME
// and RENAMENX. A renamed key keeps its expiry time.

import {
  bitmapPageBytes,
  bitmapPageCountOf,
  collectionOf,
  isPaged,
  StoredHash
} from '../../../../lib/internal/collections.ts'
import { allKeys, argument, type Flag, keyAfterWord, oneKey, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, missing, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { embeddedBytesMax } from '../../services/key-usage.ts'
import type { Entry } from '../../store/store.ts'
import { notANumber, syntaxError } from '../base/arguments.ts'
import { putMovedEntry, typeNameOf } from '../base/collections.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { countEach, type Keyspace } from '../base/keyspace.ts'
import { wholeNumberOf } from '../base/number.ts'
import { readTogether } from '../base/read-together.ts'

function countCommand(name: string, summary: string, flags: readonly Flag[]): Command {
  return {
    name,
    arity: -2,
    flags: ['read', 'fast', ...flags],
    keyFlags: ['RO'],
    keys: allKeys,
    group: 'generic',
    summary,
    usage: 'key [key ...]',
    run: (db, keys) => {
      const valueAt = readTogether(db, keys.length, (i) => keys[i])
      return countEach(db, keys, (key, i) => {
        const value = valueAt(i)
        return (value === null ? db.read(key, false) : value) !== undefined
      })
    }
  }
}

export const exists = countCommand('EXISTS', 'How many of these keys there are; one named twice counts twice.', [
  'no_touch'
])
export const touch = countCommand('TOUCH', 'As EXISTS, and resets the idle time of the keys.', [])

export const type: Command = {
  name: 'TYPE',
  arity: 2,
  flags: ['read', 'fast', 'no_touch'],
  keyFlags: ['RO'],
  keys: oneKey,
  group: 'generic',
  summary: 'The type of a key: string, hash, list, set, zset or stream, or none where there is no such key.',
  usage: 'key',
  run: (db, args) => {
    const key = argument(args, 0)
    return { kind: 'simple', text: typeNameOf(db, key, db.read(key, false)) }
  }
}

/** The approximate overhead of an entry for sequence, kind and lengths. */
const entryOverheadBytes = 16

const usage: Command = {
  name: 'MEMORY USAGE',
  arity: -3,
  flags: ['read', 'no_touch'],
  keyFlags: ['RO'],
  keys: keyAfterWord,
  needsStoredState: true,
  group: 'server',
  usage: '<key> [SAMPLES <count>]',
  summary: 'Returns the approximate size of an entry in bytes.',
  *run(db, args) {
    if (args.length !== 1 && !(args.length === 3 && wordOf(argument(args, 1)) === 'SAMPLES')) return syntaxError
    if (args.length === 3 && wholeNumberOf(argument(args, 2)) === undefined) return notANumber
    const key = argument(args, 0)
    const entry = db.getAny(key)
    if (entry === undefined) return missing
    const collection = collectionOf(db.collections, key, entry)
    const subkeyBytes =
      collection?.id === undefined ? 0 : (yield* collection.estimateBytes()) + collection.size * entryOverheadBytes
    const pages = isPaged(entry) ? bitmapPageCountOf(entry.value) * (bitmapPageBytes + entryOverheadBytes) : 0
    return integerReply(key.length + entry.value.length + entryOverheadBytes + subkeyBytes + pages)
  }
}

const purge: Command = {
  name: 'MEMORY PURGE',
  arity: 2,
  flags: ['admin'],
  group: 'server',
  summary: 'Does nothing, because free memory is released automatically.',
  serve: () => ok
}

export const memoryCommands: readonly Command[] = [usage, purge]

/** A subcommand that replies with a property of the key's entry, or with nil if the key is missing. */
const object = (word: string, summary: string, reply: (entry: Entry, key: Buffer, db: Keyspace) => Reply): Command => ({
  name: `OBJECT ${word}`,
  arity: 3,
  flags: ['read', 'no_touch'],
  keyFlags: ['RO'],
  keys: keyAfterWord,
  needsStoredState: true,
  group: 'generic',
  usage: '<key>',
  summary,
  run: (db, args) => {
    const entry = db.readAny(argument(args, 0))
    return entry === undefined ? missing : reply(entry, argument(args, 0), db)
  }
})

/** The encoding that Redis would report. Tools use it to tell numbers from texts. */
function encodingOf(entry: Entry, key: Buffer, db: Keyspace): string {
  const collection = collectionOf(db.collections, key, entry)
  if (collection instanceof StoredHash && collection.isCompact && collection.times !== undefined) return 'listpackex'
  if (collection !== undefined) return encodings[collection.type][Number(collection.isCompact)] as string
  if (isPaged(entry) || db.caller.server.activity.usage.isEdited(key, entry.value)) return 'raw'
  if (wholeNumberOf(entry.value) !== undefined) return 'int'
  return entry.value.length <= embeddedBytesMax ? 'embstr' : 'raw'
}

/** For each type, the usual encoding and the compact one. */
const encodings = {
  hash: ['hashtable', 'listpack'],
  list: ['quicklist', 'quicklist'],
  set: ['hashtable', 'intset'],
  sortedSet: ['skiplist', 'listpack'],
  stream: ['stream', 'stream']
} as const

/** Redis refuses the figure that its policy does not track, and tools know its words. */
const tracked = (figure: number | undefined, reason: string): Reply =>
  figure === undefined
    ? errorReply(
        `An LFU maxmemory policy is ${reason} not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.`
      )
    : integerReply(figure)

export const objectCommand = container({ name: 'OBJECT', group: 'generic', summary: 'Describes an entry.' }, [
  object('ENCODING', 'How Redis would keep the value, such as int, listpack or skiplist.', (...found) =>
    textValue(encodingOf(...found))
  ),
  object('REFCOUNT', 'Always 1.', () => integerReply(1)),
  object('IDLETIME', 'A lower bound of the seconds since the last access on this server.', (entry, key, db) =>
    tracked(db.idleSeconds(key, entry), 'selected, idle time')
  ),
  object('FREQ', 'The logarithmic counter of accesses, with an LFU policy.', (entry, key, db) =>
    tracked(db.caller.server.activity.usage.frequency(key, entry), 'not selected, access frequency')
  )
])

const bothKeys = { first: 1, last: 2, step: 1 } as const
const noSuchKey = errorReply('no such key')

function renameCommand(name: string, summary: string, onlyToFree: boolean): Command {
  return {
    name,
    arity: 3,
    flags: onlyToFree ? ['write', 'fast', 'allow_oom'] : ['write', 'allow_oom'],
    keyFlags: ['RW access delete', onlyToFree ? 'OW insert' : 'OW update'],
    keys: bothKeys,
    group: 'generic',
    summary,
    usage: 'key newkey',
    run: (db, args) => {
      const from = argument(args, 0)
      const to = argument(args, 1)
      const entry = db.getAny(from)
      if (entry === undefined) return noSuchKey
      if (onlyToFree && db.get(to, false) !== undefined) return integerReply(0)
      if (!from.equals(to)) {
        putMovedEntry(db, to, entry)
        db.del(from, 'rename_from')
        db.notify('rename_to', to)
      }
      return onlyToFree ? integerReply(1) : ok
    }
  }
}

export const rename = renameCommand('RENAME', 'Moves a value to another key, over what is there.', false)
export const renamenx = renameCommand('RENAMENX', 'Moves a value to another key that has none.', true)
