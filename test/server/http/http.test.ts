// Tests the HTTP server: health, metrics and invalid requests.

import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { constants } from 'node:os'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { VarveError } from '../../../lib/base/errors.ts'
import { DatabaseStore } from '../../../server/core/store/stand-alone.ts'
import { AdminServer } from '../../../server/http/admin-server.ts'
import { checksOf, excusedChecksOf, exposeAll } from '../../../server/http/metrics/all.ts'
import { Exposition } from '../../../server/http/metrics/exposition.ts'
import { ProcessMetrics } from '../../../server/http/metrics/process.ts'
import type { ServerFigures, StatisticsView } from '../../../server/http/metrics/server.ts'
import { closed } from '../../support/closed.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const durations = new Uint32Array(28)
durations[7] = 2
durations[27] = 1
const statistics: StatisticsView = {
  counts: {
    connectionsReceived: 5,
    connectionsRejected: 1,
    writesDropped: 3,
    bytesReceived: 10,
    bytesSent: 20,
    hits: 7,
    misses: 3,
    keysExpired: 2,
    keysEvicted: 4,
    messagesPublished: 0
  },
  tallies: new Map([['CLIENT ID', { calls: 3, rejected: 1, failed: 0, micros: 2_000_000, durations }]]),
  errors: new Map([['ERR', 4]])
}

const directory = temporaryDirectory()
const processMetrics = new ProcessMetrics()
let store: DatabaseStore
let health: string | undefined
let figures: ServerFigures = { activeConnections: 2, isStopping: false, statistics }
let failure: Error | undefined
const faults: unknown[] = []
let admin: AdminServer
let url = ''

beforeAll(async () => {
  store = await DatabaseStore.open(directory.path)
  await store.write([{ type: 'put', key: Buffer.from('a'), value: Buffer.from('b') }])
  await store.database.flush()
  admin = await AdminServer.listen({
    host: '127.0.0.1',
    port: 0,
    checks: () => checksOf({ server: figures, database: { stats: () => database.stats(), health: healthNow() } }),
    excusedChecks: () =>
      excusedChecksOf({ server: figures, database: { stats: () => database.stats(), health: healthNow() } }),
    metrics: async () => {
      if (failure !== undefined) throw failure
      return exposeAll({ server: figures, database, process: processMetrics, nodeId: 7, version: '1.2.3' })
    },
    onFault: (error) => faults.push(error)
  })
  const { database } = store
  const healthNow = () => (health ?? database.health) as typeof database.health
  url = `http://127.0.0.1:${admin.address.port}`
})

afterAll(async () => {
  await admin.stop()
  await store.close()
  processMetrics.close()
  directory[Symbol.dispose]()
})

async function get(path: string, method = 'GET'): Promise<[status: number, body: string, type: string | null]> {
  // A connection of its own: the server closes idle ones after 5 s, and a busy machine may reuse one in that moment.
  const response = await fetch(url + path, { method, headers: { connection: 'close' } })
  return [response.status, await response.text(), response.headers.get('content-type')]
}

describe('health', () => {
  test('reports a healthy server', async () => {
    expect(await get('/livez')).toEqual([200, 'ok\n', 'text/plain; charset=utf-8'])
    expect(await get('/readyz')).toEqual([200, 'ok\n', 'text/plain; charset=utf-8'])
    const checks = { accepting: { ok: true }, log: { ok: true }, disk: { ok: true } }
    const [status, body, type] = await get('/readyz?verbose')
    expect([status, JSON.parse(body), type]).toEqual([200, { ok: true, checks }, 'application/json'])
    expect((await get('/livez?verbose'))[1]).toBe('{"ok":true,"checks":{"loop":{"ok":true}}}\n')
  })

  test.each([
    ['poisoned', 'log', 'log: a write of the log failed: start the server again\n'],
    ['stopped', 'disk', 'disk: the disk is full: puts are refused until there is space\n']
  ])('a server that is %s is live but not ready', async (state, check, said) => {
    health = state
    const [ready, verbose, live] = await Promise.all([get('/readyz'), get('/readyz?verbose'), get('/livez')])
    health = undefined
    expect([ready[0], ready[1], live[0], verbose[0]]).toEqual([503, said, 200, 503])
    expect(JSON.parse(verbose[1])).toMatchObject({ ok: false, checks: { [check]: { ok: false } } })
  })

  test.each([
    ['ok', 200, 'ok'],
    ['stopped', 200, 'warning: disk: the disk is full: puts are refused until there is space'],
    ['poisoned', 503, 'log: a write of the log failed: start the server again']
  ])('a server that is %s answers ?serving with %i', async (state, status, text) => {
    health = state
    const [brief, verbose] = await Promise.all([get('/readyz?serving'), get('/readyz?serving&verbose')])
    health = undefined
    expect([brief[0], brief[1], verbose[0]]).toEqual([status, `${text}\n`, status])
  })

  test('a full member keeps its clients only while no majority stores writes', () => {
    const database = { stats: () => store.database.stats(), health: 'stopped' } as const
    const excusedAt = (verdict: string) =>
      excusedChecksOf({ server: { ...figures, cluster: { assess: () => ({ verdict }) } as never }, database })
    expect(['unavailable', 'at-risk', 'degraded'].map(excusedAt)).toEqual([['disk'], [], []])
  })

  test('a member whose disk has just filled keeps its clients', () => {
    const database = { stats: () => store.database.stats(), health: 'stopped' } as const
    const cluster = { assess: () => ({ verdict: 'at-risk' }), conditions: { hasJustStopped: true } } as never
    expect(excusedChecksOf({ server: { ...figures, cluster }, database })).toEqual(['disk'])
  })

  test('a server without descriptors does not blame a full disk', () => {
    const putRefusal = new VarveError('VARVE_IO_ERROR', 'Writes are refused.', {
      cause: { errno: constants.errno.EMFILE }
    })
    const database = { stats: () => store.database.stats(), health: 'stopped', putRefusal } as const
    const { disk } = checksOf({ server: figures, database })
    expect(disk).toMatch(/no file descriptor left.*ulimit -n/)
  })

  test('a slowed server is ready', async () => {
    health = 'slowed'
    const [status] = await get('/readyz')
    health = undefined
    expect(status).toBe(200)
  })

  test('a stopping server is not ready', async () => {
    figures = { ...figures, isStopping: true }
    const answer = await get('/readyz')
    figures = { ...figures, isStopping: false }
    expect(answer.slice(0, 2)).toEqual([503, 'accepting: the server is stopping\n'])
  })
})

describe('metrics', () => {
  test('metrics of engine, server and process', async () => {
    const [status, text, type] = await get('/metrics')
    expect([status, type]).toEqual([200, 'text/plain; version=0.0.4; charset=utf-8'])
    const lines = text.split('\n')
    for (const line of [
      'varve_health{state="ok"} 1',
      'varve_health{state="poisoned"} 0',
      'varve_operations_written_total 1',
      'varve_level_tables{level="0"} 1',
      'varve_connections 2',
      'varve_connections_rejected_total 1',
      'varve_dropped_writes_total 3',
      'varve_errors_total{code="ERR"} 4',
      'varve_commands_rejected_total{command="client id"} 1',
      'varve_command_duration_seconds_bucket{command="client id",le="0.000064"} 0',
      'varve_command_duration_seconds_bucket{command="client id",le="0.000256"} 2',
      'varve_command_duration_seconds_bucket{command="client id",le="+Inf"} 3',
      'varve_command_duration_seconds_sum{command="client id"} 2'
    ]) {
      expect(lines).toContain(line)
    }
    expect(text).toMatch(/^process_resident_memory_bytes \d+$/m)
    expect(text).toMatch(/^varve_build_info\{version="1\.2\.3",node="7",nodejs="v\d+/m)
  })

  test('each metric family appears once, and all samples belong to one', async () => {
    const [, text] = await get('/metrics')
    const families = [...text.matchAll(/^# TYPE (\S+) /gm)].map(([, name]) => name ?? '')
    expect(new Set(families).size).toBe(families.length)
    const samples = [...text.matchAll(/^([a-z_]+)[ {]/gm)].map(([, name]) => name ?? '')
    const known = new Set(families.flatMap((name) => [name, `${name}_bucket`, `${name}_sum`, `${name}_count`]))
    expect(samples.filter((name) => !known.has(name))).toEqual([])
  })

  test.runIf(skipUnless('promtool', hasCommand('promtool'), 'needs the Debian package prometheus'))(
    'promtool finds no problems',
    async () => {
      const [, text] = await get('/metrics')
      const { status, stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' })
      expect({ status, stdout, stderr }).toEqual({ status: 0, stdout: '', stderr: '' })
      const bad = spawnSync('promtool', ['check', 'metrics'], {
        input: text.replaceAll('_total', ''),
        encoding: 'utf8'
      })
      expect(bad.status).not.toBe(0)
    }
  )

  test('labels and help are escaped', () => {
    const to = new Exposition()
    to.gauge('a', 'one\ntwo \\', [{ labels: { text: 'say "hi"\n\\' }, value: Number.POSITIVE_INFINITY }])
    expect(to.text).toBe('# HELP a one\\ntwo \\\\\n# TYPE a gauge\na{text="say \\"hi\\"\\n\\\\"} +Inf\n')
  })

  test('an internal error gives a reply without details', async () => {
    failure = new Error('secret')
    const [status, body] = await get('/metrics')
    failure = undefined
    expect([status, body, faults.length]).toEqual([500, 'a fault of the server; its log says more\n', 1])
  })
})

describe('other requests', () => {
  test('to unknown paths get 404, and POST gets 405', async () => {
    expect((await get('/'))[0]).toBe(404)
    expect((await get('/metrics', 'POST'))[0]).toBe(405)
    expect(await get('/livez', 'HEAD')).toEqual([200, '', 'text/plain; charset=utf-8'])
  })

  test('with an endless header are refused', async () => {
    const socket = connect({ host: '127.0.0.1', port: admin.address.port })
    let reply = ''
    socket.on('data', (chunk: Buffer) => {
      reply += chunk
    })
    socket.write(`GET /livez HTTP/1.1\r\nX: ${'x'.repeat(100_000)}`)
    await closed(socket)
    expect(reply).toMatch(/^HTTP\/1\.1 431 /)
  })

  test('stop does not wait for open connections', async () => {
    const other = await AdminServer.listen({
      host: '127.0.0.1',
      port: 0,
      checks: () => ({}),
      metrics: async () => '',
      onFault: () => {}
    })
    const socket = connect({ host: '127.0.0.1', port: other.address.port })
    await once(socket, 'connect')
    await other.stop()
    expect(await fetch(`http://127.0.0.1:${admin.address.port}/livez`).then(({ status }) => status)).toBe(200)
    socket.destroy()
  })
})
