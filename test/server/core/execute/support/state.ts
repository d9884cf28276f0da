// What a server holds at the end of a run, as lines of text that a client can get: its data, indexes and counters.
import type { Words } from './client.ts'
import type { Host } from './host.ts'
import { keysOf, type Plan } from './plan.ts'
import { dumpTemplates } from './templates.ts'

const members = ['m0', 'm1', 'm2', 'm3']

export async function dataOf({ control }: Host, { databases, types, features }: Plan): Promise<string[]> {
  const keys = types.flatMap(keysOf)
  const lines: string[] = []
  for (const database of databases) {
    const [, ...typeNames] = await control.ask(['SELECT', String(database)], ...keys.map((key) => ['TYPE', key]))
    const texts = keys.flatMap((key, i) => {
      const dump = dumpTemplates[String(typeNames[i])]?.replace(' K', ` ${key}`)
      const fieldTimes = typeNames[i] === '+hash' ? [`HPEXPIRETIME ${key} FIELDS 4 ${members.join(' ')}`] : []
      return dump === undefined ? [] : [dump, `PEXPIRETIME ${key}`, ...fieldTimes]
    })
    const ofIndexes = ['email', 'city'].flatMap((name) => [
      `VARVE.INDEX VERIFY ${name}`,
      `VARVE.QUERY ORDERBY ${name} KEYS`
    ])
    const all = ['KEYS *', ...texts, ...(features.has('indexes') ? ofIndexes : [])]
    const replies = await control.ask(...all.map((text): Words => text.split(' ')))
    lines.push(...all.map((text, i) => `${text} in database ${database}: ${JSON.stringify(replies[i])}`))
  }
  return lines
}

/** The reference does not send the blocking requests that the test has ended, nor their CLIENT UNBLOCK. */
const isCompared = (line: string): boolean =>
  /^(keyspace_hits|keyspace_misses|evicted_keys|errorstat_|cmdstat_(?!b[lrz]|client))/.test(line)

export async function countersOf({ control }: Host): Promise<string[]> {
  const [info] = await control.ask(['INFO', 'stats', 'commandstats', 'errorstats'])
  const lines = String(info).split('\r\n').filter(isCompared)
  return lines.map((line) => line.replace(/usec\w*=[\d.]+,/g, '')).sort()
}
