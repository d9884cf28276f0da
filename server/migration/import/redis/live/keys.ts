// Walks through the databases and the keys of a node with SELECT and SCAN.
import { ReplyError } from '../../../../base/protocol/resp-replies.ts'
import type { SourceConnection } from './connection.ts'
import { type Info, type Node, partOf } from './nodes.ts'

/** Without INFO, the databases are tried until one is refused, but no more than these. */
const triedDatabasesMax = 1_024
/** SCAN repeats keys when the table shrinks, and then those that it returned last. Twice this much is remembered. */
const recentBytesMax = 8 * 2 ** 20
const recentKeyOverheadBytes = 64

export function keyCountsOf(info: Info): ReadonlyMap<number, number> {
  const databases = [...info].filter(([name]) => /^db\d{1,10}$/.test(name))
  const counts = databases.map(([name, value]) => [Number(name.slice(2)), Number(partOf(value, 'keys'))] as const)
  return new Map(counts.filter(([, keys]) => keys > 0))
}

/** Selects each database that is to be read, and yields its number. `note` gets a sentence if some may be left out. */
export async function* selectEach(
  connection: SourceConnection,
  { source, info, isInCluster }: Node,
  note: (sentence: string) => void
): AsyncGenerator<number> {
  // Without this, a replica redirects every read to its master.
  if (isInCluster && info.get('role') !== 'master') await connection.call('READONLY')
  const known = source.database === undefined ? [...keyCountsOf(info).keys()] : [source.database]
  let selected = 0
  for (const database of known.length > 0 ? known : Array(triedDatabasesMax).keys()) {
    const reply = database === selected ? null : await connection.call('SELECT', database)
    if (reply instanceof ReplyError) {
      if (known.length > 0) throw connection.refusal(`the database ${database}`, reply)
      if (isForbidden(reply)) note(`The source forbids SELECT ${database}, so no later database was read.`)
      return
    }
    selected = database
    yield database
  }
}

export const isKeyForbidden = ({ code, message }: ReplyError): boolean =>
  code === 'NOPERM' && /permissions to access/.test(message)

/** Whether the source refuses the command itself. */
export const isForbidden = (error: ReplyError): boolean =>
  (error.code === 'NOPERM' && !isKeyForbidden(error)) || /unknown (sub)?command/i.test(error.message)

/** Yields the keys of each reply of SCAN, without those that came recently. A page may be empty. */
export async function* pagesOfKeys(connection: SourceConnection, count: number): AsyncGenerator<readonly Buffer[]> {
  const isNew = newKeyFilter()
  let cursor = '0'
  do {
    const reply = await connection.call('SCAN', cursor, 'COUNT', count)
    if (reply instanceof ReplyError) throw connection.refusal('SCAN', reply)
    const [next, keys] = Array.isArray(reply) ? reply : []
    if (!Buffer.isBuffer(next) || !Array.isArray(keys) || !keys.every(Buffer.isBuffer)) {
      throw connection.malformed('the reply to SCAN is not a cursor with keys')
    }
    cursor = next.toString()
    yield keys.filter(isNew)
  } while (cursor !== '0')
}

function newKeyFilter(): (key: Buffer) => boolean {
  let newer = new Set<string>()
  let older = new Set<string>()
  let bytes = 0
  return (key) => {
    const text = key.toString('latin1')
    if (newer.has(text) || older.has(text)) return false
    if (bytes > recentBytesMax) [newer, older, bytes] = [new Set(), newer, 0]
    newer.add(text)
    bytes += text.length + recentKeyOverheadBytes
    return true
  }
}
