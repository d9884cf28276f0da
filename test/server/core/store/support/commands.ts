// Commands that write like those of collections, and servers of each kind that have them.
import { putFlags } from '../../../../../lib/base/source.ts'
import { argument, oneKey } from '../../../../../server/base/protocol/description.ts'
import { integerReply, ok } from '../../../../../server/base/protocol/reply.ts'
import type { Command } from '../../../../../server/core/commands/base/command.ts'
import type { Keyspace } from '../../../../../server/core/commands/base/keyspace.ts'
import { commands } from '../../../../../server/core/commands/table.ts'
import { systemDatabase } from '../../../../../server/core/store/store.ts'

export const partOf = (name: Uint8Array | string): Buffer => Buffer.concat([Buffer.of(1), Buffer.from(name)])

const command = (name: string, flag: 'read' | 'write', run: NonNullable<Command['run']>): [string, Command] => [
  name,
  { name, arity: -2, flags: [flag], keys: oneKey, group: 'varve', summary: '', run }
]

/** Adds to the number in a key, and writes a part of the given size first. */
function add(db: Keyspace, [key, bytes]: readonly Buffer[], step: number, flags: number) {
  const count = Number(db.get(key as Buffer)?.value ?? 0) + step
  db.workspace.put(systemDatabase, partOf(key as Buffer), Buffer.alloc(Number(bytes ?? 1)), undefined, flags)
  db.workspace.put(db.database, key as Buffer, Buffer.from(String(count)), undefined, flags)
  return integerReply(count)
}

export const table: ReadonlyMap<string, Command> = new Map([
  ...commands,
  command('GROW', 'write', (db, args) => add(db, args, 1, putFlags.merged)),
  command('SHRINK', 'write', (db, args) => add(db, args, -1, putFlags.merged | putFlags.shrinking)),
  command('SLOWSHRINK', 'write', function* (db, args) {
    yield Promise.resolve()
    db.del(Buffer.from('other'))
    return add(db, args, -1, putFlags.merged | putFlags.shrinking)
  }),
  /** BULK key count [value]: puts as many subkeys and the key, or deletes them. */
  command('BULK', 'write', function* (db, [key, count, value]) {
    db.put(key as Buffer, Buffer.from('begun'))
    for (let i = 0; i < Number(count); i++) {
      const part = partOf(`${key}:${i}`)
      if (value === undefined) db.collections.delSubkey(part)
      else db.collections.putSubkey(part, value, putFlags.merged)
      if (db.isSliceOver) yield
    }
    db.put(key as Buffer, count as Buffer)
    return ok
  }),
  command('TWICE', 'write', function* (db, args) {
    db.put(argument(args, 0), argument(args, 1))
    yield* db.flush()
    db.put(Buffer.from('again'), argument(args, 1))
    return ok
  })
])
