// Compares a cluster of three varve nodes with a cluster of three etcd nodes, all on this machine. Both sync every
// write. 64 connections send one request at a time, with values of 256 bytes. h2load sends gRPC requests to etcd,
// redis-benchmark sends requests to varve. Both clusters are measured alternately, in three rounds; the median counts.
//
// varve gets up to 100,000 random keys. etcd always gets the same key, because h2load cannot vary it; this is no disadvantage
// for etcd. Reads are linearizable in both clusters. Reads at the leader of one cluster are
// compared with reads at the leader of the other, and reads at a follower with reads at a follower.
//
// Needs Debian's etcd-server, nghttp2-client and redis-tools.

import { spawnSync } from 'node:child_process'
import { isThere, makeRequest, revisionOf, runLoad, startThree } from '../support/etcd.mjs'
import { withNodes } from '../support/nodes.mjs'
import { floor as atLeast, hundredths, median } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const rounds = sized(3, 1)
const connections = 64
const valueBytes = 256
const keysMax = 100_000

const workloads = [
  { name: 'writes', test: 'set', method: 'put', place: 'leader', floor: 2.5, goal: 5 },
  { name: 'reads at the leader', test: 'get', method: 'range', place: 'leader', floor: 4, goal: 6 },
  { name: 'reads at a follower', test: 'get', method: 'range', place: 'follower', floor: 2.5 }
]

/** Runs redis-benchmark, and returns the requests per second. */
function runVarveLoad(port, keys, test, requests, pipeline = 1) {
  const load = ['-c', connections, '-d', valueBytes, '-r', keys, '-P', pipeline, '-n', requests]
  const args = ['-p', port, ...load, '-t', test, '--csv'].map(String)
  const { stdout, stderr } = spawnSync('redis-benchmark', args, { encoding: 'utf8' })
  const row = stdout.trim().split('\n').at(-1) ?? ''
  const rate = Number(row.split(',')[1]?.replaceAll('"', ''))
  if (!(rate > 0) || /error/i.test(stderr)) throw new Error(`redis-benchmark: ${stdout}${stderr}`)
  return rate
}

async function measure(varve, etcd, requestsOf, entries) {
  const figures = Object.fromEntries(workloads.map(({ name }) => [name, { varve: [], etcd: [] }]))
  for (let round = 0; round < rounds; round++) {
    for (const { name, test, method, place } of workloads) {
      const before = await revisionOf(etcd.leader)
      figures[name].etcd.push(await runLoad(etcd[place], requestsOf[method], entries / 2, connections))
      const grown = (await revisionOf(etcd.leader)) - before
      if (method === 'put' && grown !== entries / 2) throw new Error(`etcd made ${grown} puts of ${entries / 2}.`)
      figures[name].varve.push(runVarveLoad(varve[place], varve.keys, test, entries))
    }
  }
  return figures
}

function print(figures) {
  console.log('requests a second       varve        etcd   ratio  floor   goal')
  return workloads.map(({ name, floor, goal }) => {
    const [varve, etcd] = [figures[name].varve, figures[name].etcd].map((all) => Math.round(median(all)))
    const ratio = hundredths(varve / etcd)
    const cells = [varve, etcd].map((figure) => String(figure).padStart(12)).join('')
    console.log(
      `${name.padEnd(19)}${cells}${String(ratio).padStart(8)}${String(floor).padStart(7)}${String(goal ?? '').padStart(7)}`
    )
    return atLeast(`${name}, ratio to etcd`, ratio, floor, '', goal)
  })
}

export async function run({ directory, entries }) {
  if (!isThere() || spawnSync('redis-benchmark', ['--version']).status !== 0) {
    console.log('skipped: cluster (etcd-server, nghttp2-client or redis-tools is not installed)')
    return { figures: {} }
  }
  const etcd = await startThree(directory)
  try {
    return await withNodes(directory, async (nodes) => {
      const leader = await nodes.leader()
      const keys = Math.min(keysMax, entries)
      const varve = { keys, leader: nodes.port(leader), follower: nodes.port((leader % 3) + 1) }
      const put = await makeRequest(directory, etcd.leader, 'put', 'key:000000000000', valueBytes)
      const range = await makeRequest(directory, etcd.leader, 'range', 'key:000000000000', valueBytes)
      // Warms both clusters up, and writes the keys that are read later.
      runVarveLoad(varve.leader, keys, 'set', 4 * keys, 16)
      await runLoad(etcd.leader, put, entries / 4, connections)
      for (const place of ['leader', 'follower']) {
        runVarveLoad(varve[place], keys, 'get', keys)
        await runLoad(etcd[place], range, keys / 2, connections)
      }
      const figures = await measure(varve, etcd, { put, range }, entries)
      return { limits: print(figures), figures }
    })
  } finally {
    await etcd.stop()
  }
}
