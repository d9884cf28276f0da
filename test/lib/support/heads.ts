// Heads and subkeys of collections, written without the algorithms of lib/collections/structures.
import { putFlags } from '../../../lib/base/source.ts'
import type { Database } from '../../../lib/index.ts'

interface HeadOptions {
  readonly value?: string
  readonly expiresAt?: number
  readonly space?: string
}

export async function putHead(db: Database<unknown, unknown>, key: string, options: HeadOptions = {}): Promise<void> {
  const { value = '\x01head', expiresAt = 0, space = '' } = options
  await db.writeBatch((batch, idOf) => batch.put(idOf(space), key, value, expiresAt, putFlags.typed), false)
}

/** Writes a part and an owner record. */
export const putSubkey = (db: Database<unknown, unknown>, name: string): Promise<void> =>
  db.writeBatch((batch) => {
    for (const first of [1, 2]) batch.put(0, Buffer.from([first, ...Buffer.from(name)]), Buffer.from([255, 0]))
  }, false)
