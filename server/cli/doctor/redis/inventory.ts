// Collects what `varve doctor <url>` judges: the statistics of each node, and the types and sizes of a sample of its keys.
// All commands only read, and each may be forbidden.
import { setTimeout } from 'node:timers/promises'
import { valueBytesForMemory } from '../../../base/protocol/long-arguments.ts'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { keyBytesMax } from '../../../core/store/store.ts'
import { shown } from '../../../migration/import/entry.ts'
import { SourceConnection, withoutControls } from '../../../migration/import/redis/live/connection.ts'
import { keyCountsOf, pagesOfKeys, selectEach } from '../../../migration/import/redis/live/keys.ts'
import { infoIn, type Node, partOf } from '../../../migration/import/redis/live/nodes.ts'
import { exitCodes, isExit } from '../../../tooling/terminal/exit.ts'
import { Progress } from '../../../tooling/terminal/progress.ts'

/** Counts keys, and remembers the first of them. */
export class Tally {
  count = 0
  first = ''

  add(key: Buffer, database: number): void {
    if (this.count++ === 0) this.first = `${shown(key)} in database ${database}`
  }
}

export class Inventory {
  readonly nodes: readonly Node[]
  /** By the names in INFO commandstats. Undefined if no node gives them. */
  calls: Map<string, number> | undefined
  readonly modules = new Set<string>()
  readonly users = new Set<string>()
  keyspaceEvents = ''
  /** The keys of each database by INFO, or else those in the sample. */
  readonly databases = new Map<number, number>()
  readonly types = new Map<string, Tally>()
  readonly longKeys = new Tally()
  readonly longStrings = new Tally()
  readonly largeCollections = new Tally()
  sampled = 0
  /** Whether the sample has all keys. */
  isWhole = true
  /** For each thing that could not be checked, the reason as a sentence. */
  readonly gaps = new Map<string, string>()

  constructor(nodes: readonly Node[]) {
    this.nodes = nodes
  }
}

const pageKeys = 200
/** With this pause after each page, the source gets at most about 20 000 keys a second. */
const pauseMs = 10
/** A small database is not left out of the sample. */
const databaseSampleMin = 100
/** A sample also ends if SCAN returns fewer keys than this in a call, on average. */
const pageKeysMin = 10
/** A source cannot fill the memory with names of types. */
const typesMax = 100

/** `sampleKeys` is about the number of keys to look at, and may be infinite. */
export async function inventoryOf(nodes: readonly Node[], sampleKeys: number): Promise<Inventory> {
  const inventory = new Inventory(nodes)
  for (const { info, source } of nodes) {
    for (const [database, keys] of keyCountsOf(info)) {
      if (database === (source.database ?? database)) add(inventory.databases, database, keys)
    }
  }
  const total = [...inventory.databases.values()].reduce((sum, keys) => sum + keys, 0)
  const progress = new Progress('sample')
  const onPage = () => {
    const step = { done: inventory.sampled, total: Math.min(total, sampleKeys) || undefined, count: inventory.sampled }
    if (progress.elapsedMs > 1_000) progress.update(step)
  }
  try {
    for (const node of nodes) {
      const counts = keyCountsOf(node.info)
      const quotaOf = (database: number): number =>
        Math.max(Math.min(databaseSampleMin, sampleKeys), sampleKeys * ((counts.get(database) ?? 0) / total || 1))
      await orGap(inventory, 'the statistics', node, (connection) => readStatistics(connection, inventory))
      await orGap(inventory, 'the keys', node, (connection) => sample(connection, node, inventory, quotaOf, onPage))
      await orGap(inventory, 'the settings', node, (connection) => readSettings(connection, inventory))
    }
  } finally {
    progress.end()
  }
  return inventory
}

function add<Key>(counts: Map<Key, number>, key: Key, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count)
}

/** Each part has a connection of its own, because some services close it at a forbidden command. */
async function orGap(
  inventory: Inventory,
  what: string,
  { source }: Node,
  read: (connection: SourceConnection) => Promise<void>
): Promise<void> {
  using connection = await SourceConnection.open(source)
  try {
    await read(connection)
  } catch (error) {
    if (!isExit(error) || error.exitCode === exitCodes.usage) throw error
    inventory.gaps.set(what, error.message)
    if (what === 'the keys') inventory.isWhole = false
  }
}

/** Notes the gap, and returns null, if the request is refused. */
async function ask(
  connection: SourceConnection,
  inventory: Inventory,
  what: string,
  request: string
): Promise<ReplyValue> {
  const reply = await connection.call(...request.split(' '))
  if (!(reply instanceof ReplyError)) return reply
  inventory.gaps.set(what, connection.refusal(request, reply).message)
  return null
}

async function readStatistics(connection: SourceConnection, inventory: Inventory): Promise<void> {
  const statistics = infoIn(await ask(connection, inventory, 'the statistics', 'INFO commandstats'))
  for (const [field, value] of statistics) {
    if (!field.startsWith('cmdstat_')) continue
    inventory.calls ??= new Map()
    add(inventory.calls, field.slice('cmdstat_'.length).toLowerCase(), Number(partOf(value, 'calls')) || 0)
  }
  const modules = await connection.call('INFO', 'modules')
  for (const [, name = ''] of String(modules).matchAll(/^module:name=([!-+\--~]+)/gm)) inventory.modules.add(name)
}

async function readSettings(connection: SourceConnection, inventory: Inventory): Promise<void> {
  const events = await ask(connection, inventory, 'the keyspace notifications', 'CONFIG GET notify-keyspace-events')
  if (Array.isArray(events)) inventory.keyspaceEvents ||= withoutControls(String(events[1] ?? ''))
  const version = Number.parseInt(inventory.nodes[0]?.info.get('redis_version') ?? '', 10)
  const users = version < 6 ? null : await ask(connection, inventory, 'the users', 'ACL USERS')
  if (Array.isArray(users)) for (const user of users) inventory.users.add(String(user))
}

async function sample(
  connection: SourceConnection,
  node: Node,
  inventory: Inventory,
  quotaOf: (database: number) => number,
  onPage: () => void
): Promise<void> {
  const isCounted = keyCountsOf(node.info).size > 0
  for await (const database of selectEach(connection, node, (gap) => inventory.gaps.set('all databases', gap))) {
    let left = quotaOf(database)
    for await (const keys of pagesOfKeys(connection, Math.min(pageKeys, Math.ceil(left)))) {
      if (left <= 0) {
        inventory.isWhole = false
        break
      }
      left -= Math.max(keys.length, pageKeysMin)
      if (keys.length === 0) continue
      if (!isCounted) add(inventory.databases, database, keys.length)
      await lookAt(connection, keys, database, inventory)
      onPage()
      await setTimeout(pauseMs)
    }
  }
}

/** TYPE and MEMORY USAGE take constant time and do not count as a use of the key, so eviction is not affected. */
async function lookAt(connection: SourceConnection, keys: readonly Buffer[], database: number, inventory: Inventory) {
  const types = await connection.callAll(keys.map((key) => ['TYPE', key]))
  const hasSizes = !inventory.gaps.has('the sizes of collections')
  const sizes = hasSizes ? await connection.callAll(keys.map((key) => ['MEMORY', 'USAGE', key])) : []
  const stringBytesMax = valueBytesForMemory()
  const unmeasured: Buffer[] = []
  for (const [i, key] of keys.entries()) {
    const type = types[i]
    const size = sizes[i]
    if (key.length > keyBytesMax) inventory.longKeys.add(key, database)
    if (type instanceof ReplyError) inventory.gaps.set('all types', connection.refusal('TYPE', type).message)
    if (type instanceof ReplyError || type === 'none') continue
    if (size instanceof ReplyError) {
      inventory.gaps.set('the sizes of collections', connection.refusal('MEMORY USAGE', size).message)
    }
    inventory.sampled++
    const name = withoutControls(String(type).slice(0, 64))
    if (!inventory.types.has(name) && inventory.types.size < typesMax) inventory.types.set(name, new Tally())
    inventory.types.get(name)?.add(key, database)
    if (name !== 'string') {
      if (Number(size) > stringBytesMax) inventory.largeCollections.add(key, database)
    } else if (!(typeof size === 'number' && size <= stringBytesMax)) unmeasured.push(key)
  }
  const lengths = await connection.callAll(unmeasured.map((key) => ['STRLEN', key]))
  for (const [i, length] of lengths.entries()) {
    if (length instanceof ReplyError)
      inventory.gaps.set('the sizes of strings', connection.refusal('STRLEN', length).message)
    else if (Number(length) > stringBytesMax) inventory.longStrings.add(unmeasured[i] as Buffer, database)
  }
}
