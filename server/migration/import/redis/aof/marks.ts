// Marks: a key of which varve cannot hold the value gets a mark as its value in the scratch database. So DEL, SET,
// RENAME, SWAPDB and their like treat it as Redis treats the key, and the number of such keys takes no memory. A command
// that reads a marked key passes the mark on to the keys that it writes. The marks that remain at the end are what the
// import cannot bring.
import { deleteSubkeysAt, keyExpiryOf } from '../../../../../lib/internal/collections.ts'
import { type Arguments, argument, keysOf } from '../../../../base/protocol/description.ts'
import { errorReply, ok, type Reply } from '../../../../base/protocol/reply.ts'
import { flagsAt, keyFlagsOf } from '../../../../core/auth/key-flags.ts'
import type { Command } from '../../../../core/commands/base/command.ts'
import { eachKey, type Keyspace, type Steps } from '../../../../core/commands/base/keyspace.ts'
import { ownPrefix } from './translate.ts'

export interface Mark {
  readonly file: string
  readonly offset: number
  /** A clause without a full stop. */
  readonly reason: string
  /** Otherwise the key is in the base. */
  readonly isOfCommand?: true
}

export const isOwn = (bytes: Uint8Array): boolean =>
  bytes.length > ownPrefix.length && ownPrefix.compare(bytes, 0, ownPrefix.length) === 0

export const encodeMark = (mark: Mark): Buffer => Buffer.concat([ownPrefix, Buffer.from(JSON.stringify(mark))])

/** Undefined for any other value. */
export const decodeMark = (value: Buffer): Mark | undefined =>
  isOwn(value) ? (JSON.parse(value.toString('utf8', ownPrefix.length)) as Mark) : undefined

function putMark(db: Keyspace, keys: readonly Buffer[], mark: Uint8Array): Steps<void> {
  return eachKey(db, keys, (key) => {
    const entry = db.getAny(key)
    if (entry !== undefined && isOwn(entry.value)) return
    deleteSubkeysAt(db.collections, key)
    db.put(key, mark, entry && keyExpiryOf(entry))
  })
}

export const markCommand: Command = {
  name: 'AOF.MARK',
  arity: -2,
  flags: ['write'],
  group: 'generic',
  summary: 'Marks keys. An earlier mark stays.',
  usage: 'mark [key ...]',
  *run(db, args) {
    yield* putMark(db, args.slice(1), argument(args, 0))
    return ok
  }
}

/** The keys of a request that it may change, and those whose values it needs. */
export function usesOf(command: Command, args: Arguments): { written: Buffer[]; read: Buffer[] } {
  const keys = keysOf(command, args) as Buffer[]
  const flags = keyFlagsOf(command, args)
  return {
    written: keys.filter((_, i) => !flagsAt(flags, i).startsWith('RO')),
    read: keys.filter((_, i) => /^R[OW]/.test(flagsAt(flags, i)))
  }
}

export const hasPatterns = ({ name }: Command, args: Arguments): boolean =>
  name === 'SORT' && args.some((word, at) => at > 0 && word.includes('*'))

/** These treat all values alike. */
const blind = new Set('RENAME RENAMENX MOVE COPY EXPIRE PEXPIRE EXPIREAT PEXPIREAT PERSIST EXISTS TTL PTTL'.split(' '))

/** Passes a mark on, in place of the command. Returns undefined if the command needs no marked key. */
export function* passMark(db: Keyspace, command: Command, args: Arguments): Steps<Reply | undefined> {
  if (blind.has(command.name)) return undefined
  if (hasPatterns(command, args)) return errorReply('its patterns may match keys that cannot be imported')
  const { written, read } = usesOf(command, args)
  let mark: Uint8Array | undefined
  yield* eachKey(db, read, (key) => {
    const value = db.getAny(key)?.value
    if (value !== undefined && isOwn(value)) mark ??= Buffer.from(value)
  })
  if (mark === undefined) return undefined
  if (db.isInScript) return errorReply('it uses a key that cannot be imported')
  yield* putMark(db, written, mark)
  return ok
}
