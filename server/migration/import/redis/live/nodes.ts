// Finds out what the URL names: one server, a Sentinel, or a node of Redis Cluster, whose masters each hold a part of
// the keys. Hosted services forbid various commands, so none of them is required.
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { endpointText } from '../../../../base/net/addresses.ts'
import { ReplyError, type ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import { type OwnedRange, slotsIn } from '../../../../base/topology/shards/map.ts'
import { sizeOf } from '../../../../base/topology/shards/slot-set.ts'
import { slotCount } from '../../../../base/topology/slots.ts'
import { parseToldMap } from '../../../../tooling/connection/shards.ts'
import { type Exit, exit, exitCodes, isExit } from '../../../../tooling/terminal/exit.ts'
import { SourceConnection, withoutControls } from './connection.ts'
import { nodeAt, type Source } from './source.ts'
import { retryMs, Waiting } from './waiting.ts'

export type Info = ReadonlyMap<string, string>

export interface Node {
  readonly source: Source
  /** Empty if INFO is forbidden. */
  readonly info: Info
  readonly isInCluster: boolean
  /** Only if all shards of varve are read. */
  readonly owned?: readonly OwnedRange[] | undefined
}

/** The nodes that together hold all keys. Each has answered, and has loaded its data. */
export async function nodesOf(source: Source, isSingle = false): Promise<readonly Node[]> {
  using connection = await SourceConnection.open(source)
  const info = await infoWhenReady(connection)
  // Without shards, every member of a cluster of varve holds all keys.
  const hasAll = info.has('varve_version') && (await ownedAt(connection, info)) === undefined
  const mode = hasAll ? 'standalone' : await modeOf(connection, info)
  if (mode === 'sentinel') throw sentinelExit(connection, info)
  const isInCluster = mode === 'cluster' || (!hasAll && (await imitatesCluster(source, info)))
  if (!isInCluster || isSingle) return [{ source, info, isInCluster }]
  const nodes: Node[] = []
  for (const master of await mastersOf(connection)) {
    try {
      using other = await SourceConnection.open(master)
      nodes.push({ source: master, info: await infoWhenReady(other), isInCluster, owned: await ownedAt(other, info) })
    } catch (error) {
      if (!isExit(error)) throw error
      throw exit(error.exitCode, `${error.message} It is a master of the cluster. ${singleAdvice}`)
    }
  }
  return nodes
}

/** Undefined unless the server is a shard of varve. */
async function ownedAt(connection: SourceConnection, info: Info): Promise<Node['owned']> {
  const reply = info.has('varve_version') ? await connection.call('VARVE.SHARDS', 'MAP') : null
  try {
    return Buffer.isBuffer(reply) ? parseToldMap(reply.toString()).owned : undefined
  } catch {
    throw connection.malformed('the reply to VARVE.SHARDS MAP is not a map')
  }
}

/** If the nodes are shards of varve, rejects unless each slot has stayed in one of them since `nodesOf`. */
export async function checkShardsCover(nodes: readonly Node[]): Promise<void> {
  if (nodes.every(({ owned }) => owned === undefined)) return
  const stayed: OwnedRange[] = []
  for (const { source, info, owned = [] } of nodes) {
    using connection = await SourceConnection.open(source)
    if (isDeepStrictEqual(owned, await ownedAt(connection, info))) stayed.push(...owned)
  }
  const claims = stayed.reduce((sum, { first, last }) => sum + last - first + 1, 0)
  if (claims === slotCount && sizeOf(slotsIn(stayed)) === slotCount) return
  throw exit(
    exitCodes.failed,
    'Slots of the source have moved meanwhile, or have two owners or none, so keys may be missing. Nothing was imported. ' +
      'Check "varve shards status" there. "varve export" also works during a move.'
  )
}

const singleAdvice = 'To read the masters one by one, run the command with --single-node for the address of each.'

export function infoIn(reply: ReplyValue): Info {
  const lines = Buffer.isBuffer(reply) ? reply.toString().split(/\r?\n/) : []
  // The lines of all modules have the same name.
  const named = lines.map((line) => withoutControls(line).replace(/^module:name=([^,:]*),/, 'module $1:'))
  const fields = named.map((line) => /^([^#:][^:]*):(.*)$/.exec(line))
  return new Map(fields.flatMap((field) => (field === null ? [] : [[field[1] as string, field[2] as string]])))
}

/** A part of a value such as "keys=7,expires=0". */
export const partOf = (value: string, name: string): string | undefined =>
  value
    .split(',')
    .find((part) => part.startsWith(`${name}=`))
    ?.slice(name.length + 1)

/** For example "Redis 7.0.15". */
export function productOf(info: Info): string {
  const name = ['varve', 'Valkey', 'Redis'].find((one) => info.has(`${one.toLowerCase()}_version`))
  return name === undefined ? 'a server of unknown version' : `${name} ${info.get(`${name.toLowerCase()}_version`)}`
}

async function infoWhenReady(connection: SourceConnection): Promise<Info> {
  using waiting = new Waiting(connection, 'load its data or end its script')
  for (;;) {
    const replies = await connection.callAll([['PING'], ['INFO']])
    const info = infoIn(replies[1] ?? null)
    const isBusy = replies.some((reply) => reply instanceof ReplyError && ['LOADING', 'BUSY'].includes(reply.code))
    if (!isBusy && info.get('loading') !== '1') return info
    waiting.goOn()
    await setTimeout(retryMs)
  }
}

async function modeOf(connection: SourceConnection, info: Info): Promise<string | undefined> {
  if (info.size > 0) return info.get('redis_mode') ?? info.get('server_mode')
  // No rule of an ACL forbids HELLO.
  const hello = await connection.call('HELLO', 2)
  if (!Array.isArray(hello)) return Array.isArray(await connection.call('CLUSTER', 'SLOTS')) ? 'cluster' : undefined
  const words = hello.map(String)
  return words[words.indexOf('mode') + 1]
}

/** Some imitations of Redis Cluster have another mode in INFO, and not all of them have `cluster_enabled`. */
async function imitatesCluster(source: Source, info: Info): Promise<boolean> {
  const isEnabled = info.get('cluster_enabled') === '1'
  // A proxy may close the connection at this command.
  using connection = await SourceConnection.open(source)
  const ranges = await connection.call('CLUSTER', 'SLOTS').catch(() => null)
  if (!Array.isArray(ranges) || ranges.length === 0) return isEnabled
  // A single server may announce itself as the owner of all slots, at an address that cannot be reached from here.
  const isAlone = ranges.length === 1 && String(ranges[0]).startsWith(`0,${slotCount - 1},`)
  return !isAlone || (isEnabled && !(Number(partOf(info.get('db0') ?? '', 'keys')) > 0))
}

function sentinelExit({ endpoint, source }: SourceConnection, info: Info): Exit {
  const scheme = source.tls === undefined ? 'redis' : 'rediss'
  const masters = [...info]
    .filter(([name]) => /^master\d+$/.test(name))
    .map(([, value]) => `${scheme}://${partOf(value, 'address')} for ${partOf(value, 'name')}`)
  const known = masters.length === 0 ? '' : `: ${masters.slice(0, 10).join(', ')}`
  return exit(exitCodes.usage, `${endpoint} is a Sentinel, which holds no data. Give the URL of the master${known}.`)
}

async function mastersOf(connection: SourceConnection): Promise<Source[]> {
  const { source, endpoint } = connection
  const ranges = await connection.call('CLUSTER', 'SLOTS')
  const advice = `It is a node of Redis Cluster, and holds only a part of the keys. ${singleAdvice}`
  if (ranges instanceof ReplyError) throw connection.refusal('CLUSTER SLOTS', ranges, advice)
  const masters = new Map<string, Source>()
  let slots = 0
  for (const range of Array.isArray(ranges) ? ranges : [ranges]) {
    const [first, last, master] = Array.isArray(range) ? range : []
    const [name, port] = Array.isArray(master) ? master : []
    // A node without a name is at the host of the URL.
    const host = String(name ?? '') || source.host
    if (![first, last, port].every(Number.isInteger) || port < 0 || port > 65_535 || host !== withoutControls(host)) {
      throw connection.malformed('the reply to CLUSTER SLOTS is not a list of ranges')
    }
    slots += last - first + 1
    masters.set(endpointText({ host, port }), nodeAt(source, host, port))
  }
  if (slots === slotCount) return [...masters.values()]
  throw exit(
    exitCodes.failed,
    `The source ${endpoint} knows the masters of ${slots} of the ${slotCount} slots of its cluster. ${singleAdvice}`
  )
}
