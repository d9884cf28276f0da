// Lookups, pages and writes with indexes on a server, through both front ends. KVROCKS_PROGRAM may name the program of Kvrocks,
// which then runs the rows of the search commands too.

import { ok } from 'node:assert'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeRandom } from '../support/data.mjs'
import { withKvrocks } from '../support/kvrocks.mjs'
import { floor, hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { encode, withServer } from '../support/watched-server.mjs'
import { frontEnds, groups, keyOf, kinds, numbersMax } from './search/documents.mjs'

const rounds = sized(7, 1)
const roundMs = sized(100, 1)
const connections = 50

/** Each connection sends one request at a time for `ms`. The replies are short, so each arrives in one piece. */
async function unpipelined(server, count, ms, wordsOf) {
  const sockets = Array.from({ length: count }, () => connect({ port: server.port, host: '127.0.0.1', noDelay: true }))
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  const [before, startMs] = [await server.ask('usage'), performance.now()]
  let requests = 0
  const drive = (socket) =>
    new Promise((resolve, reject) => {
      const send = () => socket.write(encode(wordsOf(requests++)), 'latin1')
      socket.on('error', reject).on('close', () => reject(new Error('The server has closed the connection.')))
      socket.on('data', (reply) => {
        if (reply[0] === 0x2d) reject(new Error(String(reply)))
        else if (performance.now() - startMs < ms) send()
        else resolve()
      })
      send()
    })
  await Promise.all(sockets.map(drive)).finally(() => sockets.map((socket) => socket.destroy()))
  const us = (1000 * (performance.now() - startMs)) / requests
  return { requests, us, cpuUs: ((await server.ask('usage')).cpuUs - before.cpuUs) / requests }
}

/** V8 needs some thousand requests to optimize their code. A slow request gets fewer. */
async function warmUp(server, wordsOf) {
  const endMs = performance.now() + 50 * roundMs
  for (let sent = 0; sent < 10_000 && performance.now() < endMs; )
    sent += (await unpipelined(server, 1, roundMs, wordsOf)).requests
}

/** The cases take turns, so the load of the machine is the same for them. */
async function mediansOf(cases) {
  const samples = cases.map(() => [])
  for (let round = 0; round < rounds; round++)
    for (const [i, { take }] of cases.entries()) samples[i].push(await take())
  const medianOf = (i, figure) => hundredths(median(samples[i].map((sample) => sample[figure])))
  return cases.map(({ take, ...row }, i) => ({ ...row, us: medianOf(i, 'us'), cpuUs: medianOf(i, 'cpuUs') }))
}

// Reads ask for even documents, and writes change odd ones.
async function measureReads({ server, count, random }, get, end) {
  const even = () => 2 * random(count >> 1)
  const reads = [
    { name: get, wordsOf: () => [get, keyOf(even())], keys: 0 },
    { name: 'lookup', wordsOf: () => end.lookup(`t${even()}`), keys: 1, getsMax: 3 },
    { name: 'first page', wordsOf: () => end.page(), keys: 10, usMax: 1000 },
    { name: 'page from a number', wordsOf: () => end.page(random(numbersMax / 2)), keys: 10, usMax: 1000 }
  ]
  const cases = []
  for (const { wordsOf, keys, ...row } of reads) {
    const reply = String(await server.redis.call(...wordsOf()))
    ok(reply.split('doc:').length === keys + 1, `${row.name} has answered ${reply}`)
    await warmUp(server, wordsOf)
    cases.push({ ...row, take: () => unpipelined(server, 1, roundMs, wordsOf) })
  }
  const rows = await mediansOf(cases)
  return rows.map((row) => ({ ...row, gets: hundredths(row.us / rows[0].us) }))
}

function measureWrites(subject, writes) {
  const { server, count, random } = subject
  const numbers = { new: () => count + subject.added++, changed: () => 2 * random(count >> 1) + 1 }
  const cases = Object.entries(writes).flatMap(([command, write]) =>
    Object.entries(numbers).flatMap(([state, next]) => {
      const wordsOf = () => write(next(), `w${random(numbersMax)}`, random(numbersMax))
      return [
        { name: `${command}, ${state}`, take: () => unpipelined(server, connections, 3 * roundMs, wordsOf) },
        { name: `${command}, ${state}, pipelined`, take: () => server.load(sized(10_000, 10), wordsOf) }
      ]
    })
  )
  return mediansOf(cases)
}

/** Waits for the compactions that follow a load or a build, which would take a processor from the next rows. */
async function untilIdle(server) {
  for (let tries = sized(600, 0); tries > 0; tries--) {
    const before = await server.ask('usage')
    await sleep(1000)
    if ((await server.ask('usage')).cpuUs - before.cpuUs < 50_000) return
  }
}

async function timed(server, what, work) {
  const startMs = performance.now()
  await work()
  const seconds = () => hundredths((performance.now() - startMs) / 1000)
  const done = seconds()
  await untilIdle(server)
  console.log(`${what}: ${done} s, idle after ${seconds()} s`)
}

async function measure(server, { kind, ends, parts, count, isPeer }) {
  const random = makeRandom(1)
  const subject = { server, count, random, added: 0 }
  const { get, writes } = isPeer ? { ...kinds[kind], ...kinds[kind].inKvrocks } : kinds[kind]
  const [write] = Object.values(writes)
  const load = () => server.load(count, (i) => write(i, `t${i}`, random(numbersMax)))
  const label = isPeer ? `Kvrocks, ${kind}` : kind
  await timed(server, `${label}: loading ${count} documents`, load)
  const plain = parts.includes('writes') ? await measureWrites(subject, writes) : []
  const under = (index, rows) => rows.map((row) => ({ ...row, name: `${kind}, ${index}: ${row.name}` }))
  const rows = under('no index', plain)
  for (const name of ends) {
    const end = frontEnds[name]
    await timed(server, `${label}, ${name}: building`, async () => {
      await end.declare(server.redis, kind, isPeer)
      // Kvrocks builds the index within the command.
      if (!isPeer) await end.untilBuilt(server.redis)
    })
    if (parts.includes('reads')) rows.push(...under(name, await measureReads(subject, get, end)))
    const indexed = parts.includes('writes') ? await measureWrites(subject, writes) : []
    rows.push(...under(name, indexed).map((row, i) => ({ ...row, rate: hundredths(plain[i].us / row.us) })))
    await end.drop(server.redis)
  }
  return rows
}

/** In each case a fifth of the documents match. */
const counts = [
  { name: 'count of a tag and a wide range', tags: 4, range: '10 89' },
  { name: 'count of a tag and a narrow range', tags: 2, range: '10 49' }
]

async function measureCount(server, kind, { name, tags, range }) {
  const count = sized(40_000, 400)
  const [write] = Object.values(kinds[kind].writes)
  await frontEnds.ft.declare(server.redis, kind, false)
  await frontEnds.ft.untilBuilt(server.redis)
  await server.load(count, (i) => write(i, `t${i % tags}`, (i >> 2) % 100))
  await untilIdle(server)
  const wordsOf = () => ['FT.SEARCH', 'docs', `@tag:{t1} @n:[${range}]`, 'LIMIT', 0, 10]
  const reply = await server.redis.call(...wordsOf())
  ok(reply.includes(count / 5), `The ${name} has answered ${reply}`)
  await warmUp(server, wordsOf)
  const take = () => unpipelined(server, 1, roundMs, wordsOf)
  return mediansOf([{ name: `${kind}, ft: ${name}`, usMax: 10_000, take }])
}

function limitsOf({ name, us, gets, rate, getsMax, usMax }) {
  if (getsMax !== undefined) return [limit(name, gets, getsMax, 'gets')]
  if (usMax !== undefined) return [limit(name, us, usMax, 'µs')]
  return rate === undefined ? [] : [floor(name, rate, 0.4, 'of the rate without indexes')]
}

export async function run({ directory, count = sized(1_000_000, 200), only = [], UsageError }) {
  const unknown = only.find((name) => !groups.flat().includes(name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${groups.flat().join(', ')}, not ${unknown}.`)
  if (count < 100) throw new UsageError('--count takes at least 100 documents.')
  const [chosenKinds, ends, parts] = groups.map((group) =>
    group.some((name) => only.includes(name)) ? group.filter((name) => only.includes(name)) : group
  )
  const [rows, peerRows, path] = [[], [], join(directory, 'data')]
  for (const kind of chosenKinds) {
    for (const one of ends.includes('ft') && parts.includes('counts') ? counts : []) {
      rows.push(...(await withServer(path, (server) => measureCount(server, kind, one))))
      rmSync(path, { recursive: true })
    }
    if (parts.every((part) => part === 'counts')) continue
    rows.push(...(await withServer(path, (server) => measure(server, { kind, ends, parts, count }))))
    rmSync(path, { recursive: true })
    if (!process.env.KVROCKS_PROGRAM) continue
    const options = { kind, ends: ['ft'], parts, count, isPeer: true }
    peerRows.push(...(await withKvrocks(path, (server) => measure(server, options))))
    rmSync(path, { recursive: true })
  }
  const results = rows.map(({ getsMax, usMax, ...row }) => {
    const peer = peerRows.find(({ name }) => name.replace('JSON.GET', 'GET') === row.name)
    return { ...row, ...(peer && { kvrocksUs: peer.us }), ...(peer?.rate && { kvrocksRate: peer.rate }) }
  })
  printRows(results)
  return { count, results, limits: rows.flatMap(limitsOf) }
}
