// The table of all RESP commands by name. A new command is defined in one of these folders, and has an entry in this
// list.

import { commandNamed } from '../../base/protocol/description.ts'
import { redisRelease } from '../../base/protocol/redis-version.ts'
import { refusalNamed } from '../../base/protocol/refusals.ts'
import type { Command } from './base/command.ts'
import { container } from './base/container.ts'
import { bitfieldCommands } from './bitmaps/bitfield.ts'
import { bitCommands } from './bitmaps/bits.ts'
import { asking, cluster, readonly, readwrite } from './cluster/cluster.ts'
import { failover } from './cluster/failover.ts'
import { sentinel } from './cluster/sentinel.ts'
import { varveCluster } from './cluster/varve-cluster.ts'
import { varveShards } from './cluster/varve-shards.ts'
import { wait, waitaof } from './cluster/wait.ts'
import { client } from './connection/client.ts'
import { auth, echo, hello, ping, quit, reset } from './connection/connection.ts'
import { geoMembers } from './geo/members.ts'
import { geoSearches } from './geo/search.ts'
import { fieldExpiryCommands } from './hashes/field-expiry.ts'
import { hashCommands } from './hashes/hash.ts'
import { hyperLogLogCommands } from './hyperloglog/commands.ts'
import { varveImport } from './import/import.ts'
import { count, explain, query } from './indexes/query.ts'
import { varveIndex } from './indexes/varve-index.ts'
import { jsonArrays } from './json/arrays.ts'
import { jsonObjects, jsonReads } from './json/get.ts'
import { jsonScalars } from './json/scalars.ts'
import { jsonDeletes, jsonStores } from './json/set.ts'
import { changes } from './keys/changes.ts'
import { copy, move, select, swapdb } from './keys/databases.ts'
import { del, delex, delifeq, flushall, flushdb, unlink } from './keys/delete.ts'
import { dump, restore } from './keys/dump.ts'
import { entries } from './keys/entries.ts'
import { expire, expireat, expiretime, persist, pexpire, pexpireat, pexpiretime, pttl, ttl } from './keys/expire.ts'
import { exists, memoryCommands, objectCommand, rename, renamenx, touch, type } from './keys/keys.ts'
import { migrate } from './keys/migrate.ts'
import { elements, page } from './keys/page.ts'
import { delrange, range } from './keys/range.ts'
import { dbsize, keys, randomkey, scan } from './keys/scan.ts'
import { sortCommands } from './keys/sort.ts'
import { listEnds } from './lists/ends.ts'
import { listPositions } from './lists/positions.ts'
import {
  psubscribe,
  publish,
  pubsub,
  punsubscribe,
  spublish,
  ssubscribe,
  subscribe,
  sunsubscribe,
  unsubscribe
} from './pubsub/subscribe.ts'
import { evalCommands } from './scripting/eval.ts'
import { functionCommand } from './scripting/function.ts'
import { script } from './scripting/script.ts'
import { ftCreate, ftDropIndex } from './search/create.ts'
import { ftExplain } from './search/explain.ts'
import { ftInfo, ftList } from './search/info.ts'
import { ftSearch } from './search/search.ts'
import { acl } from './server/acl.ts'
import { backupCommands } from './server/backup.ts'
import { config } from './server/config.ts'
import { varveConsole } from './server/console.ts'
import { latency, monitor, slowlog } from './server/diagnosis.ts'
import { info } from './server/info.ts'
import { commandCommand } from './server/introspection.ts'
import { memoryReports } from './server/memory-report.ts'
import { moduleCommand } from './server/modules.ts'
import { debug, lolwut, role, shutdown, time } from './server/node.ts'
import { status } from './server/status.ts'
import { varveOnce, varveSession } from './sessions/session.ts'
import { setAlgebra } from './sets/algebra.ts'
import { setMembers } from './sets/members.ts'
import { sortedSetAlgebra } from './sorted-sets/algebra.ts'
import { sortedSetMembers } from './sorted-sets/members.ts'
import { sortedSetPops } from './sorted-sets/pops.ts'
import { sortedSetRanges } from './sorted-sets/ranges.ts'
import { streamEntries, xackdel, xdelex, ximport } from './streams/entries.ts'
import { xgroup } from './streams/groups.ts'
import { xinfo } from './streams/info.ts'
import { pendingCommands } from './streams/pending.ts'
import { streamReads } from './streams/read.ts'
import { get, getdel, getex, getset, mget } from './strings/get.ts'
import { decr, decrby, incr, incrby, incrbyfloat } from './strings/increment.ts'
import { lcs } from './strings/lcs.ts'
import { cas, mset, msetex, msetnx, psetex, set, setex, setnx } from './strings/set.ts'
import { append, getrange, setrange, strlen, substr } from './strings/slice.ts'
import { syncCommands } from './sync/sync.ts'
import { apply } from './transactions/apply.ts'
import { discard, exec, multi, unwatch, watch } from './transactions/transaction.ts'

const strings = [get, mget, set, setnx, setex, psetex, mset, msetnx, msetex, getset, getdel, getex, delex, delifeq]
const numbers = [incr, decr, incrby, decrby, incrbyfloat]
const slices = [strlen, getrange, substr, append, setrange, lcs]
const lists = [...listEnds, ...listPositions]
const sets = [...setMembers, ...setAlgebra]
const sortedSets = [...sortedSetMembers, ...sortedSetPops, ...sortedSetRanges, ...sortedSetAlgebra]
const streams = [...streamEntries, ...streamReads, ...pendingCommands, xdelex, xackdel, xgroup, xinfo, ximport]
const search = [ftCreate, ftDropIndex, ftSearch, ftExplain, ftInfo, ftList]
const json = [...jsonStores, ...jsonReads, ...jsonDeletes, ...jsonScalars, ...jsonArrays, ...jsonObjects]
const generic = [del, unlink, exists, touch, type, rename, renamenx, scan, keys, randomkey, dbsize, flushdb, flushall]
/** A node of Redis Cluster sends it for MIGRATE. */
const restoreAsking: Command = { ...restore, name: 'RESTORE-ASKING' }
const transfers = [copy, move, swapdb, dump, restore, restoreAsking, migrate]
const expiry = [expire, pexpire, expireat, pexpireat, persist, ttl, pttl, expiretime, pexpiretime]
const transactions = [multi, exec, discard, watch, unwatch]
const own = [
  range,
  delrange,
  cas,
  entries,
  apply,
  page,
  elements,
  changes,
  status,
  varveCluster,
  varveShards,
  varveImport,
  varveSession,
  varveOnce
]
const indexes = [varveIndex, query, count, explain]
const connections = [ping, echo, hello, auth, quit, reset, select, client]
const messages = [subscribe, psubscribe, unsubscribe, punsubscribe, publish, pubsub, ssubscribe, sunsubscribe, spublish]
const memory = container({ name: 'MEMORY', group: 'server', summary: 'The sizes of entries and of the server.' }, [
  ...memoryCommands,
  ...memoryReports
])
const objects = [memory, objectCommand]
const nodes = [role, time, wait, waitaof, moduleCommand, debug, lolwut]
const clusters = [cluster, readonly, readwrite, asking, sentinel, failover]
const servers = [acl, commandCommand, info, config, slowlog, latency, monitor, shutdown, varveConsole]

const all: readonly Command[] = [
  ...strings,
  ...numbers,
  ...slices,
  ...bitCommands,
  ...bitfieldCommands,
  ...hashCommands,
  ...fieldExpiryCommands,
  ...lists,
  ...sets,
  ...sortedSets,
  ...streams,
  ...geoMembers,
  ...geoSearches,
  ...hyperLogLogCommands,
  ...json,
  ...search,
  ...generic,
  ...sortCommands,
  ...transfers,
  ...expiry,
  ...transactions,
  ...evalCommands,
  script,
  functionCommand,
  ...own,
  ...indexes,
  ...connections,
  ...messages,
  ...objects,
  ...nodes,
  ...clusters,
  ...backupCommands,
  ...syncCommands,
  ...servers
]

export const commands: ReadonlyMap<string, Command> = new Map(all.map((command) => [command.name, command]))

/** `reason` completes "… is not supported, because". */
type Support = { readonly isOffered: true } | { readonly isOffered: false; readonly reason: string }

/**
 * Returns whether varve offers a command of Redis, and why not. `name` is written as in INFO commandstats, in any case:
 * `get`, `object|freq`, `json.set`.
 */
export function supportOf(name: string): Support {
  const refusal = refusalNamed(name)
  if (refusal === undefined && commandNamed(commands, name) !== undefined) return { isOffered: true }
  return { isOffered: false, reason: refusal?.reason ?? `it is no command of ${redisRelease}` }
}
