// What differs between shards besides their keys, when one is added or removed. A failure here is only a warning, because
// a lost shard has to be removable, and the command line may not reach every shard.
import type { Leader } from '../../tooling/connection/leader.ts'
import { bytesIn, itemsIn, mapIn, pairsIn } from '../../tooling/connection/replies.ts'
import { atLeaderOf, inEachShard } from '../../tooling/connection/shards.ts'
import type { Wire } from '../../tooling/connection/wire.ts'
import { messageOf } from '../../tooling/terminal/exit.ts'
import { say } from '../../tooling/terminal/output.ts'
import type { ShardedCluster } from './requests.ts'

interface Settings {
  /** The code of each library of functions, by its name. */
  readonly libraries: ReadonlyMap<string, Buffer>
  /** Undefined if the user may not list them. */
  readonly users: readonly string[] | undefined
}

const addressParameters = ['bind', 'port', 'replicaof', 'slaveof', 'unixsocket', 'unixsocketperm']

/** CONFIG SET lasts only until its server stops, so a copy of its values would hide the difference until a restart. */
export async function warnOfParameters(source: Leader, group: Leader): Promise<void> {
  const read = (leader: Leader) => leader.use(async (wire) => new Map(pairsIn(await wire.call('CONFIG', 'GET', '*'))))
  try {
    const [wanted, found] = await Promise.all([read(source), read(group)])
    const differences = [...wanted]
      .filter(([name, value]) => found.has(name) && found.get(name) !== value && !addressParameters.includes(name))
      .map(([name, value]) => `\n  ${name} is "${found.get(name)}" instead of "${value}"`)
    if (differences.length > 0)
      say(
        `Warning: Values of CONFIG SET are not copied. Set them on each member of the new shard:${differences.join('')}`
      )
  } catch (error) {
    say(`Warning: Values of CONFIG SET are not copied, and could not be compared. ${messageOf(error)}`)
  }
}

async function settingsAt(wire: Wire): Promise<Settings> {
  const listed = itemsIn(await wire.call('FUNCTION', 'LIST', 'WITHCODE')).map(mapIn)
  const users = await wire.call('ACL', 'USERS').catch(() => undefined)
  return {
    libraries: new Map(
      listed.map((one) => [String(one.get('library_name')), bytesIn(one.get('library_code')) ?? Buffer.alloc(0)])
    ),
    users: users === undefined ? undefined : itemsIn(users).map(String)
  }
}

/**
 * Gives the other shards the libraries of the leaving one that they lack, because calls follow their keys. It replaces no
 * library, and copies no user, which would get access to further keys.
 */
export async function handOverSettings(cluster: ShardedCluster, name: string, isDryRun: boolean): Promise<void> {
  const shards = (await inEachShard(cluster.target, cluster.map, settingsAt)).flatMap(([shard, outcome]) => {
    if (outcome.status === 'fulfilled') return { ...shard, ...outcome.value }
    say(`Warning: The functions and users of ${shard.name} could not be compared. ${messageOf(outcome.reason)}`)
    return []
  })
  const leaving = shards.find((shard) => shard.name === name)
  if (leaving === undefined) return
  for (const other of shards.filter((shard) => shard !== leaving)) {
    for (const [library, code] of leaving.libraries) {
      const subject = `The function library ${library} of ${name}`
      const present = other.libraries.get(library)
      if (present?.equals(code) === false)
        say(`Warning: ${subject} differs from that of ${other.name}, which stays. "varve function load" replaces it.`)
      if (present !== undefined) continue
      try {
        if (!isDryRun) await atLeaderOf(other, cluster.target, ({ wire }) => wire.call('FUNCTION', 'LOAD', code))
        say(`${subject} ${isDryRun ? 'would be' : 'is'} copied to ${other.name}.`)
      } catch (error) {
        say(`Warning: ${subject} is not copied to ${other.name}. Use "varve function load". ${messageOf(error)}`)
      }
    }
    const users = (leaving.users ?? []).filter((user) => other.users?.includes(user) === false)
    if (users.length > 0)
      say(
        `Warning: ${other.name} lacks these users of ${name}: ${users.join(', ')}. "varve user add" adds a user to all shards.`
      )
  }
}
