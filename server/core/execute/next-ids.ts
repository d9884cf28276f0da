// The script of a job queue pops an id, and reads the key that ends with it. In a backlog that key is on disk, so each
// job would wait for a read of its own and run twice. When such a script needs the disk, the keys of the next ids are
// loaded with it (store/load-ahead.ts). No request names them yet.
import { type CacheMiss, DiskMiss } from '../../../lib/internal/base.ts'
import { drain, StoredList, StoredSortedSet, typeOf } from '../../../lib/internal/collections.ts'
import { argument } from '../../base/protocol/description.ts'
import type { Reply } from '../../base/protocol/reply.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { loadKeys, withLoad } from '../store/load-ahead.ts'
import type { Reads } from '../store/store.ts'
import type { DatabaseView } from './database-view.ts'

/** A call of a command with `popsLast`, and its reply. */
export interface Popped {
  readonly request: AdmittedRequest
  readonly reply: Reply
}

const idsMax = 64
const keyBytesMax = 1_024

/** The running reads of each store, by the queue. All workers of a queue need the same keys, so they share them. */
const running = new WeakMap<Reads, Map<string, Promise<unknown>>>()
const queuesMax = 16

/** `obstacle` has ended a call on `key` in a short attempt. Returns the CacheMiss to throw instead. */
export function withNextKeys(
  obstacle: CacheMiss,
  db: DatabaseView,
  key: Buffer,
  { request, reply }: Popped
): CacheMiss {
  const first = reply.kind === 'array' ? reply.items[0] : reply
  if (!(obstacle instanceof DiskMiss) || first?.kind !== 'value' || key.length > keyBytesMax) return obstacle
  const prefix = key.subarray(0, Math.max(0, key.length - first.value.length))
  if (first.value.length === 0 || !key.subarray(prefix.length).equals(first.value)) return obstacle
  const { database, caller } = db
  const { reads } = caller.server.store
  const queues = running.getOrInsertComputed(reads, () => new Map())
  const name = `${database} ${argument(request.args, 0).toString('latin1')}`
  // The reads begin now, because a job that has other replies drops the CacheMiss.
  if (!queues.has(name) && queues.size < queuesMax) {
    const keys = nextIds(db, request).map((id) => Buffer.concat([prefix, id]))
    const loadAll = () => loadKeys(reads, database, keys)
    const end = () => queues.delete(name)
    queues.set(name, Promise.resolve().then(loadAll).then(end))
  }
  const next = queues.get(name)
  return withLoad(obstacle, async () => next)
}

/** The elements that the same pop would take next, as far as they can be read at once. */
function nextIds(db: DatabaseView, { command, args }: AdmittedRequest): Buffer[] {
  const ids: Buffer[] = []
  const add = (id: Buffer): boolean => id.length <= keyBytesMax && ids.push(id) > 0
  try {
    const key = argument(args, 0)
    const entry = db.getAny(key)
    if (entry === undefined) return ids
    const queue = new (typeOf(entry) === 'list' ? StoredList : StoredSortedSet)(db.collections, key, entry)
    const isLast = command.popsLast?.(args) === true
    const ranks = isLast ? queue.ranksBetween(-idsMax, -1) : queue.ranksBetween(0, idsMax - 1)
    if (queue instanceof StoredList) db.execution.finish(drain(queue.reader(ranks, isLast), add))
    else db.execution.finish(drain(queue.reader(ranks, isLast), ({ member }) => add(member)))
  } catch {
    // The pop that gets this far waits for the page, or reports the error.
  }
  return ids
}
