// Collects what `varve doctor <url>` judges: the statistics of each node, and the types and sizes of a sample of its keys.
// All commands only read, and each may be forbidden.
import { setTimeout } from 'node:timers/promises'
import { valueBytesForMemory } from '../../../base/protocol/long-arguments.ts'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { keyBytesMax } from '../../../core/store/store.ts'
import { shown } from '../../import/entry.ts'
import { SourceConnection, withoutControls } from '../../import/redis/live/connection.ts'
import { keyCountsOf, pagesOfKeys, selectEach } from '../../import/redis/live/keys.ts'
import { infoIn, type Node, partOf } from '../../import/redis/live/nodes.ts'
import { exitCodes, isExit } from '../../terminal/exit.ts'
import { Progress } from '../../terminal/progress.ts'

/** Counts keys, and remembers the first of them. */
export class Tally {
  count = 0
  first = ''

  add(key: Buffer, database: number): void {
    if (this.count++ === 0) this.first = `${shown(key)} in database ${database}`
  }
}

export class Survey {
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
export async function surveyOf(nodes: readonly Node[], sampleKeys: number): Promise<Survey> {
  const survey = new Survey(nodes)
  for (const { info, source } of nodes) {
    for (const [database, keys] of keyCountsOf(info)) {
      if (database === (source.database ?? database)) add(survey.databases, database, keys)
    }
  }
  const total = [...survey.databases.values()].reduce((sum, keys) => sum + keys, 0)
  const progress = new Progress('sample')
  const onPage = () => {
    const step = { done: survey.sampled, total: Math.min(total, sampleKeys) || undefined, count: survey.sampled }
    if (progress.elapsedMs > 1_000) progress.update(step)
  }
  try {
    for (const node of nodes) {
      const counts = keyCountsOf(node.info)
      const quotaOf = (database: number): number =>
        Math.max(Math.min(databaseSampleMin, sampleKeys), sampleKeys * ((counts.get(database) ?? 0) / total || 1))
      await orGap(survey, 'the statistics', node, (connection) => readStatistics(connection, survey))
      await orGap(survey, 'the keys', node, (connection) => sample(connection, node, survey, quotaOf, onPage))
      await orGap(survey, 'the settings', node, (connection) => readSettings(connection, survey))
    }
  } finally {
    progress.end()
  }
  return survey
}

function add<Key>(counts: Map<Key, number>, key: Key, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count)
}

/** Each part has a connection of its own, because some services close it at a forbidden command. */
async function orGap(
  survey: Survey,
  what: string,
  { source }: Node,
  read: (connection: SourceConnection) => Promise<void>
): Promise<void> {
  using connection = await SourceConnection.open(source)
  try {
    await read(connection)
  } catch (error) {
    if (!isExit(error) || error.exitCode === exitCodes.usage) throw error
    survey.gaps.set(what, error.message)
    if (what === 'the keys') survey.isWhole = false
  }
}

/** Notes the gap, and returns null, if the request is refused. */
async function ask(connection: SourceConnection, survey: Survey, what: string, request: string): Promise<ReplyValue> {
  const reply = await connection.call(...request.split(' '))
  if (!(reply instanceof ReplyError)) return reply
  survey.gaps.set(what, connection.refusal(request, reply).message)
  return null
}

async function readStatistics(connection: SourceConnection, survey: Survey): Promise<void> {
  const statistics = infoIn(await ask(connection, survey, 'the statistics', 'INFO commandstats'))
  for (const [field, value] of statistics) {
    if (!field.startsWith('cmdstat_')) continue
    survey.calls ??= new Map()
    add(survey.calls, field.slice('cmdstat_'.length).toLowerCase(), Number(partOf(value, 'calls')) || 0)
  }
  const modules = await connection.call('INFO', 'modules')
  for (const [, name = ''] of String(modules).matchAll(/^module:name=([!-+\--~]+)/gm)) survey.modules.add(name)
}

async function readSettings(connection: SourceConnection, survey: Survey): Promise<void> {
  const events = await ask(connection, survey, 'the keyspace notifications', 'CONFIG GET notify-keyspace-events')
  if (Array.isArray(events)) survey.keyspaceEvents ||= withoutControls(String(events[1] ?? ''))
  const version = Number.parseInt(survey.nodes[0]?.info.get('redis_version') ?? '', 10)
  const users = version < 6 ? null : await ask(connection, survey, 'the users', 'ACL USERS')
  if (Array.isArray(users)) for (const user of users) survey.users.add(String(user))
}

async function sample(
  connection: SourceConnection,
  node: Node,
  survey: Survey,
  quotaOf: (database: number) => number,
  onPage: () => void
): Promise<void> {
  const isCounted = keyCountsOf(node.info).size > 0
  for await (const database of selectEach(connection, node, (gap) => survey.gaps.set('all databases', gap))) {
    let left = quotaOf(database)
    for await (const keys of pagesOfKeys(connection, Math.min(pageKeys, Math.ceil(left)))) {
      if (left <= 0) {
        survey.isWhole = false
        break
      }
      left -= Math.max(keys.length, pageKeysMin)
      if (keys.length === 0) continue
      if (!isCounted) add(survey.databases, database, keys.length)
      await lookAt(connection, keys, database, survey)
      onPage()
      await setTimeout(pauseMs)
    }
  }
}

/** TYPE and MEMORY USAGE take constant time and do not count as a use of the key, so eviction is not affected. */
async function lookAt(connection: SourceConnection, keys: readonly Buffer[], database: number, survey: Survey) {
  const types = await connection.callAll(keys.map((key) => ['TYPE', key]))
  const hasSizes = !survey.gaps.has('the sizes of collections')
  const sizes = hasSizes ? await connection.callAll(keys.map((key) => ['MEMORY', 'USAGE', key])) : []
  const stringBytesMax = valueBytesForMemory()
  const unmeasured: Buffer[] = []
  for (const [i, key] of keys.entries()) {
    const [type, size] = [types[i], sizes[i]]
    if (key.length > keyBytesMax) survey.longKeys.add(key, database)
    if (type instanceof ReplyError) survey.gaps.set('all types', connection.refusal('TYPE', type).message)
    if (type instanceof ReplyError || type === 'none') continue
    if (size instanceof ReplyError) {
      survey.gaps.set('the sizes of collections', connection.refusal('MEMORY USAGE', size).message)
    }
    survey.sampled++
    const name = withoutControls(String(type).slice(0, 64))
    if (!survey.types.has(name) && survey.types.size < typesMax) survey.types.set(name, new Tally())
    survey.types.get(name)?.add(key, database)
    if (name !== 'string') {
      if (Number(size) > stringBytesMax) survey.largeCollections.add(key, database)
    } else if (!(typeof size === 'number' && size <= stringBytesMax)) unmeasured.push(key)
  }
  const lengths = await connection.callAll(unmeasured.map((key) => ['STRLEN', key]))
  for (const [i, length] of lengths.entries()) {
    if (length instanceof ReplyError)
      survey.gaps.set('the sizes of strings', connection.refusal('STRLEN', length).message)
    else if (Number(length) > stringBytesMax) survey.longStrings.add(unmeasured[i] as Buffer, database)
  }
}
