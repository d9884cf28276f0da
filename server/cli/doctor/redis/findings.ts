// The checks of `varve doctor <url>`: what a server of Redis uses that varve does not offer. A finding is bad if data
// cannot be imported or a program would fail, and a warning if something has to be set up or looked at.

import { connectionsDefault, connectionsFor } from '../../../base/config/machine.ts'
import { valueBytesForMemory } from '../../../base/protocol/long-arguments.ts'
import { redisRelease, redisVersionNumber } from '../../../base/protocol/redis-version.ts'
import { redisTypes } from '../../../base/protocol/type-names.ts'
import { supportOf } from '../../../core/commands/table.ts'
import { phaseNamed } from '../../../core/store/open-import.ts'
import { databaseIndexes, keyBytesMax } from '../../../core/store/store.ts'
import { nodesOf, productOf } from '../../../migration/import/redis/live/nodes.ts'
import type { Source } from '../../../migration/import/redis/live/source.ts'
import { plural, sizeText } from '../../../tooling/terminal/output.ts'
import { bad, type Finding, importFindings, warning, well } from '../finding.ts'
import { type Inventory, inventoryOf, type Tally } from './inventory.ts'

export async function serverFindings(source: Source, sampleKeys: number, isSingle = false): Promise<Finding[]> {
  const inventory = await inventoryOf(await nodesOf(source, isSingle), sampleKeys)
  const checks = [
    version,
    openImport,
    commands,
    types,
    limits,
    databases,
    modules,
    search,
    eviction,
    topology,
    settings,
    gaps
  ]
  return checks.flatMap((check) => check(inventory))
}

const numbersOf = ({ nodes }: Inventory, field: string): number[] =>
  nodes.map(({ info }) => Number(info.get(field)) || 0)
const sumOf = (numbers: Iterable<number>): number => [...numbers].reduce((sum, number) => sum + number, 0)
const keysOf = ({ count, first }: Tally): string => `${plural(count, 'key')} of the sample, such as ${first}`

function version({ nodes: [node] }: Inventory): Finding[] {
  if (node === undefined || node.info.size === 0) return []
  const { info } = node
  const [major = 0, minor = 0] = (info.get('redis_version') ?? '').split('.').map(Number)
  // Every Valkey reports Redis 7.2, but has options of its own since its version 8.
  const isLaterValkey = Number.parseInt(info.get('valkey_version') ?? '', 10) >= 8
  if (!isLaterValkey && (major << 16) + (minor << 8) <= redisVersionNumber) return [well('server', productOf(info))]
  const advice = 'Statistics do not show newer options, such as XADD IDMP or SET IFDEQ: run your tests against varve'
  return [warning('server', `${productOf(info)}; varve has the commands of ${redisRelease}. ${advice}`)]
}

/** Only a server of varve has this field. */
const openImport = ({ nodes }: Inventory): Finding[] =>
  importFindings(nodes.map(({ info }) => phaseNamed(info.get('import_phase'))).find(Boolean))

/** Operators, replicas and monitors send these, and applications do not. */
const administration =
  /^(p?sync|replconf|replicaof|slaveof|failover|bgrewriteaof|debug|pfdebug|pfselftest|restore-asking|commandlog|hotkeys|post|host_?|trimslots|(cluster|config|acl|module|memory|latency|client)\b)(\||$)/

function commands(inventory: Inventory): Finding[] {
  if (inventory.calls === undefined) return []
  const used = [...inventory.calls].filter(([, calls]) => calls > 0).sort(([, a], [, b]) => b - a)
  const byReason = new Map<string, { reason: string; isOfTools: boolean; calls: [string, number][] }>()
  for (const [name, calls] of used) {
    const support = supportOf(name)
    if (support.isOffered) continue
    const { reason } = support
    const isOfTools = administration.test(name)
    const refused = byReason.get(`${isOfTools} ${reason}`) ?? { reason, isOfTools, calls: [] }
    refused.calls.push([name.toUpperCase().replace('|', ' '), calls])
    byReason.set(`${isOfTools} ${reason}`, refused)
  }
  const missing = [...byReason.values()].map(({ reason, isOfTools, calls }): Finding => {
    const list = calls.map(([name, count]) => `${name} (${plural(count, 'call')})`).join(', ')
    const advice = isOfTools ? 'This concerns replicas and tools for operators' : 'Change the programs that call this'
    const finding = (isOfTools ? warning : bad)('commands', `${list}: ${reason}. ${advice}`)
    return { ...finding, calls: Object.fromEntries(calls) }
  })
  const offered = used.length - sumOf([...byReason.values()].map(({ calls }) => calls.length))
  const uptime = Math.min(...numbersOf(inventory, 'uptime_in_seconds'))
  const since = uptime < 172_800 ? `${(uptime / 3_600).toFixed(1)} hours` : `${Math.floor(uptime / 86_400)} days`
  const text = `varve offers ${offered} of the ${used.length} commands called since the start ${since} ago, or since CONFIG RESETSTAT`
  return [well('commands', text), ...missing]
}

function types({ types: all, sampled, isWhole, databases: counts, nodes }: Inventory): Finding[] {
  if (sampled === 0 && !isWhole) return []
  const isOffered = (type: string): boolean => ['string', 'ReJSON-RL', ...redisTypes].includes(type)
  const total = nodes[0]?.info.size === 0 ? '' : ` of about ${sumOf(counts.values())}`
  const extent = isWhole
    ? `all ${plural(sampled, 'key')}`
    : `${plural(sampled, 'key')}${total} (--sample all reads all)`
  const list = [...all].map(([type, { count }]) => `${count} ${type}`).join(', ')
  const keys = Object.fromEntries([...all].map(([type, { count }]) => [type, count]))
  const advice = 'Store their data in other types, or leave them out with varve import --skip-unsupported'
  return [
    { ...well('types', sampled === 0 ? 'there are no keys' : `${extent}: ${list}`), keys },
    ...[...all]
      .filter(([type]) => !isOffered(type))
      .map(([type, tally]) => bad('types', `varve has no type ${type}: ${keysOf(tally)}. ${advice}`))
  ]
}

function limits({ longKeys, longStrings, largeCollections, sampled }: Inventory): Finding[] {
  const findings: Finding[] = []
  if (longKeys.count > 0) {
    const advice = 'Rename them, or leave them out with varve import --skip-unsupported'
    findings.push(bad('limits', `a key has at most ${keyBytesMax} bytes; longer: ${keysOf(longKeys)}. ${advice}`))
  }
  if (longStrings.count > 0) {
    const limit = `on this machine a string has at most ${sizeText(valueBytesForMemory())} by default`
    findings.push(warning('limits', `${limit}; longer: ${keysOf(longStrings)}. Raise limits.bulk and limits.request`))
  }
  if (largeCollections.count > 0) {
    const limit = `on this machine an element, and the input of SORT, have at most ${sizeText(valueBytesForMemory())} by default`
    const advice = 'If one needs more, raise limits.bulk and limits.request'
    findings.push(warning('limits', `${limit}; larger collections: ${keysOf(largeCollections)}. ${advice}`))
  }
  return findings.length > 0 || sampled === 0
    ? findings
    : [well('limits', 'no key of the sample is found to exceed one')]
}

function databases({ databases: counts, nodes }: Inventory): Finding[] {
  const used = [...counts.keys()].sort((a, b) => a - b)
  const above = used.filter((database) => !databaseIndexes.includes(database))
  const only = nodes[0]?.source.database === undefined ? '' : '; the URL names only this one'
  if (above.length === 0) return used.length === 0 ? [] : [well('databases', `${used.join(', ')}${only}`)]
  const advice = `Import each into a free one, as in: varve import redis://host --source-db ${above[0]} --db 15`
  return [bad('databases', `varve has the databases 0 to 15, and these have keys: ${above.join(', ')}. ${advice}`)]
}

/** Redis 8 and Valkey 9 list the first two parts of themselves as modules. varve has the commands of the others. */
const builtIn = ['vectorset', 'lua', 'ReJSON', 'json', 'search']

function modules(inventory: Inventory): Finding[] {
  const loaded = [...inventory.modules].filter((name) => !builtIn.includes(name))
  if (loaded.length === 0) return []
  const advice = 'That matters only if their commands, types or indexes are in use'
  return [warning('modules', `varve loads no modules, and this server has ${loaded.join(', ')}. ${advice}`)]
}

function search(inventory: Inventory): Finding[] {
  if (!inventory.modules.has('search') || inventory.nodes[0]?.info.has('varve_version')) return []
  const advice = 'If you use it, send FT.CREATE again after an import, and run your tests against varve'
  return [
    warning('modules', `this server has search. varve searches without stemming, ranking or aggregation. ${advice}`)
  ]
}

function eviction(inventory: Inventory): Finding[] {
  const policies = inventory.nodes.flatMap(({ info }) => info.get('maxmemory_policy') ?? [])
  const evicted = sumOf(numbersOf(inventory, 'evicted_keys'))
  const policy = policies.find((one) => one !== 'noeviction')
  if (evicted > 0 || (policy !== undefined && sumOf(numbersOf(inventory, 'maxmemory')) > 0)) {
    const advice = `Set storage.eviction: ${policy ?? 'allkeys-lru'}, and storage.max_size, which may exceed the memory`
    return [warning('eviction', `this server is a cache, and has evicted ${plural(evicted, 'key')}. ${advice}`)]
  }
  return policies.length === 0 ? [] : [well('eviction', 'none')]
}

function topology(inventory: Inventory): Finding[] {
  const { nodes } = inventory
  const size = sumOf(numbersOf(inventory, 'used_memory'))
  if (nodes[0]?.isInCluster) {
    const held = `${plural(nodes.length, 'node')} of Redis Cluster${size > 0 ? ` with ${sizeText(size)} in memory` : ''}`
    const advice = 'Each member of varve holds all keys, and one takes all writes: check that one machine suffices'
    return [warning('cluster', `${held}. ${advice}`)]
  }
  if (nodes[0]?.info.has('varve_version')) return []
  if (nodes[0]?.info.get('role') === 'slave') {
    return [
      warning('replication', 'this is a replica, which counts only the commands that reach it. Check its master too')
    ]
  }
  const replicas = sumOf(numbersOf(inventory, 'connected_slaves'))
  if (replicas === 0) return []
  return [warning('replication', `${plural(replicas, 'replica')}; Redis cannot follow varve. Run a cluster of varve`)]
}

function settings(inventory: Inventory): Finding[] {
  const findings: Finding[] = []
  const clients = Math.max(...numbersOf(inventory, 'connected_clients'))
  // The server may run on a smaller machine than this one.
  if (clients > 0.8 * connectionsDefault.least) {
    const { least, most } = connectionsDefault
    const usual = `by default varve takes ${least} to ${most}, and ${connectionsFor({})} on this machine`
    const text = `${clients} are connected; ${usual}. Check limits.connections`
    findings.push(warning('clients', text))
  }
  if (inventory.keyspaceEvents !== '') {
    findings.push(
      warning('events', `keyspace notifications are on. Set server.keyspace_events: ${inventory.keyspaceEvents}`)
    )
  }
  const users = [...inventory.users].filter((name) => name !== 'default').length
  if (users > 0) {
    const text = `${plural(users, 'user')} besides default; the import of the keys copies none. Bring them with varve import --users`
    findings.push(warning('users', text))
  }
  return findings
}

function gaps(inventory: Inventory): Finding[] {
  const unchecked = [...inventory.gaps].map(([what, why]) =>
    warning('not checked', `${what}. ${why.replace(/\.$/, '')}`)
  )
  if (inventory.calls !== undefined) return unchecked
  if (inventory.sampled === 0 && inventory.gaps.has(inventory.isWhole ? 'all types' : 'the keys')) {
    return [
      ...unchecked,
      bad('not checked', 'neither commands nor keys can be read. Log in as a user with INFO, SCAN and TYPE')
    ]
  }
  return inventory.gaps.has('the statistics')
    ? unchecked
    : [...unchecked, warning('not checked', 'the commands: INFO lists none')]
}
