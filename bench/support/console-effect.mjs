// Measures the latency of GET and SET with the console closed and open, in turn. An open console is the request for the
// state that its page sends once a second. No browser runs, because it would compete with the server for the processor.
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { hundredths, limit, median, printRows } from './report.mjs'

const rounds = 9
/** The two series with a closed console show the noise of the measurement. */
const series = ['closed', 'open', 'closed again']

async function keepOpen(httpPort, signal) {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' }
  // The first request waits until the load has begun.
  for (let ms = 100; await sleep(ms, true, { signal }).catch(() => false); ms = 1_000) {
    const answer = await fetch(`http://127.0.0.1:${httpPort}/console/state`, request)
    const text = await answer.text()
    if (!answer.ok) throw new Error(`The console answered ${answer.status}: ${text}`)
  }
}

async function measure({ port, httpPort }, test, requests, isOpen) {
  const args = ['-p', port, '-c', 50, '-d', 100, '-n', requests, '-r', 500_000, '-t', test, '--csv'].map(String)
  const ended = new AbortController()
  const load = promisify(execFile)('redis-benchmark', args).finally(() => ended.abort())
  const [{ stdout }] = await Promise.all([load, isOpen && keepOpen(httpPort, ended.signal)])
  const [, rate, , , p50, , p99] = stdout.trim().split('\n').at(-1).replaceAll('"', '').split(',').map(Number)
  return { 'requests/s': Math.round(rate), 'p50 ms': p50, 'p99 ms': p99 }
}

export async function consoleEffect(server, requests) {
  const [rows, limits] = [[], []]
  for (const test of ['GET', 'SET']) {
    const runs = series.map(() => [])
    for (let run = 0; run < rounds * series.length; run++) {
      // Each round begins with another series, so that periodic flushes favour none.
      const at = (run + Math.floor(run / series.length)) % series.length
      runs[at].push(await measure(server, test, requests, series[at] === 'open'))
    }
    const [closed, open, again] = runs.map((all, at) => ({
      name: `${test}, console ${series[at]}`,
      ...Object.fromEntries(Object.keys(all[0]).map((figure) => [figure, median(all.map((one) => one[figure]))]))
    }))
    rows.push(closed, open, again)
    for (const [figure, most] of Object.entries({ 'p50 ms': 1.1, 'p99 ms': 1.25 })) {
      const ratio = hundredths((2 * open[figure]) / (closed[figure] + again[figure]))
      limits.push(limit(`${test} ${figure}, console open to closed`, ratio, most, ''))
    }
  }
  printRows(rows)
  return { rows, limits }
}
