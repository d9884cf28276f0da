// What DBSIZE and INFO keyspace cost a server with `entries` keys: at first, when nothing has changed, and after writes.

import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { withServer } from '../support/watched-server.mjs'

const value = 'v'.repeat(100)

async function measure(server, entries) {
  const keyOf = (i) => `user:${(i * 7919) % entries}`
  let [keys, written] = [entries, 0]
  const add = (count) => server.load(count, () => ['SET', `${keyOf(written++)}:new`, value]).then(() => (keys += count))
  const dbsize = async () => {
    const count = await server.redis.dbsize()
    if (count !== keys) throw new Error(`DBSIZE is ${count}, but there are ${keys} keys.`)
  }
  const rowOf = async (name, rounds, ask, prepare = () => {}) => {
    const times = []
    while (times.length < rounds) {
      await prepare()
      const [{ cpuUs }, startMs] = [await server.ask('usage'), performance.now()]
      await ask()
      times.push([performance.now() - startMs, ((await server.ask('usage')).cpuUs - cpuUs) / 1000])
    }
    const [ms, cpuMs] = [0, 1].map((at) => hundredths(median(times.map((time) => time[at]))))
    return { name, ms, 'processor ms': cpuMs }
  }
  const info = () => server.redis.info('keyspace')
  const [few, many] = [Math.ceil(entries / 1_000), Math.ceil(entries / 10)]
  await server.load(entries, (i) => ['SET', keyOf(i), value])
  const rows = [
    await rowOf('the first DBSIZE', 1, dbsize),
    await rowOf('DBSIZE again', sized(21, 1), dbsize),
    await rowOf('DBSIZE after 1 write', sized(21, 1), dbsize, () => add(1)),
    await rowOf(`DBSIZE after ${few} scattered writes`, sized(11, 1), dbsize, () => add(few)),
    await rowOf('INFO keyspace', sized(21, 1), info),
    await rowOf(`INFO keyspace after ${few} scattered writes`, sized(11, 1), info, () => add(few)),
    await rowOf(`DBSIZE after ${many} scattered writes`, 1, dbsize, () => add(many))
  ]
  printRows(rows)
  return { results: rows, limits: [limit('DBSIZE again', rows[1].ms, 5, 'ms')] }
}

export const run = ({ entries, directory }) => withServer(directory, (server) => measure(server, entries))
