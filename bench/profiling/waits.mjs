// What waiting clients cost a server: the processor time of SETs of other keys, the time from a push to the reply of its
// waiter, and the longest gap of the event loop while one push serves them all. `entries` is the number of waiters.

import { once } from 'node:events'
import { join } from 'node:path'
import { hundredths, limit, median, printRows, thousandths } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { encode, withServer } from '../support/watched-server.mjs'

const value = 'v'.repeat(100)

/** The two servers are measured in turn, and the median of the ratios counts. */
async function setCost(name, quiet, busy) {
  const setOf = (i) => ['SET', `user:${(i * 7919) % 100_000}`, value]
  const rounds = []
  for (let round = 0; round < sized(30, 1); round++) {
    const costs = new Map()
    for (const server of round % 2 === 0 ? [quiet, busy] : [busy, quiet])
      costs.set(server, await server.load(sized(50_000, 500), setOf))
    rounds.push([costs.get(quiet), costs.get(busy)])
  }
  const rateOf = (i) => Math.round(1e6 / median(rounds.map((round) => round[i].us)))
  const ratio = hundredths(median(rounds.map(([without, withWaiters]) => withWaiters.cpuUs / without.cpuUs)))
  return { name, 'SETs/s without': rateOf(0), 'SETs/s with': rateOf(1), 'processor time, with / without': ratio }
}

async function pushToReplyMs(server, others) {
  const [waiter, pusher] = await server.newSockets(2)
  const times = []
  for (let i = 0; i < sized(2_000, 10); i++) {
    waiter.write(encode(['BLPOP', 'one', '0']))
    await server.untilBlocked(others + 1)
    const [pushed, startMs] = [once(pusher, 'data'), performance.now()]
    pusher.write(encode(['RPUSH', 'one', value]))
    await once(waiter, 'data')
    times.push(performance.now() - startMs)
    await pushed
  }
  for (const socket of [waiter, pusher]) socket.destroy()
  return thousandths(median(times))
}

async function measure(quiet, busy, sockets) {
  const { length } = sockets
  const block = (wordsOf) => {
    for (const [i, socket] of sockets.entries()) socket.write(encode(wordsOf(i)))
    return busy.untilBlocked(length)
  }
  await block((i) => ['BLPOP', `queue:${i}`, 'all', '0'])
  const sets = [await setCost('BLPOP', quiet, busy)]
  const replyMs = await pushToReplyMs(busy, length)
  await busy.ask('watch')
  const startMs = performance.now()
  await Promise.all([
    busy.redis.rpush('all', new Array(length).fill('job')),
    ...sockets.map((one) => once(one, 'data'))
  ])
  const allMs = hundredths(performance.now() - startMs)
  const { maxMs } = await busy.ask('gaps')
  // Both servers get the streams, so that they differ only in their waiters.
  for (const server of [quiet, busy])
    await server.load(length, (i) => ['XGROUP', 'CREATE', `stream:${i}`, 'g', '$', 'MKSTREAM'])
  await block((i) => ['XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', '0', 'STREAMS', `stream:${i}`, '>'])
  sets.push(await setCost('XREADGROUP', quiet, busy))
  const serving = [
    { name: 'from a push to the reply of its waiter, median', ms: replyMs },
    { name: `one push that serves ${length} waiters`, ms: allMs },
    { name: 'the longest gap of the event loop meanwhile', ms: maxMs }
  ]
  printRows(sets)
  printRows(serving)
  const cost = (row) => limit(`SET beside ${row.name}`, row['processor time, with / without'], 1.05, 'times its cost')
  return { results: [...sets, ...serving], limits: [...sets.map(cost), limit('push to reply', replyMs, 1, 'ms')] }
}

export function run({ entries, directory }) {
  return withServer(join(directory, 'quiet'), (quiet) =>
    withServer(join(directory, 'busy'), async (busy) => measure(quiet, busy, await busy.newSockets(entries)))
  )
}
