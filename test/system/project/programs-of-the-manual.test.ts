// The programs of the manual print what their comments say. Each is run as the reader would: in a directory
// of its own where varve is installed. Only the ports of those that need a server or a cluster are other ones.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, test } from 'vitest'
import { DatabaseStore } from '../../../server/core/store/stand-alone.ts'
import { Server } from '../../../server/start/server.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { blocksOf, pages, withPorts } from '../../support/pages.ts'
import { root, runNode } from '../../support/varve.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'

const withoutTypes = (text: string): string => ts.transpile(text, { target: ts.ScriptTarget.ES2022 })
const programs = pages.flatMap((page) =>
  [...blocksOf(page, 'js'), ...blocksOf(page, 'ts').map(withoutTypes)].map(
    (text, i) => [`${page.path} ${i + 1}`, text] as const
  )
)

test('the README has examples', () => {
  expect(programs.length).toBeGreaterThanOrEqual(10)
})

test.each(sampleInCi(programs, 5))('%s', (_, text) => checkProgram(text, 'bullmq'))

const ofBullMq = programs.filter(([, text]) => text.includes("from 'bullmq'"))
test.each(ofBullMq)('%s with BullMQ 5', { tags: 'long' }, (_, text) => checkProgram(text, 'bullmq5'))

test('the cache of open databases serves concurrent requests, and recovers from a failed open', () => {
  const [, recipe = ''] = programs.find(([, text]) => text.includes("from 'lru-cache'")) ?? []
  const requests = `
    const visit = (id) => withTenant(id, async (db) => {
      await db.increment('n')
      await new Promise(setImmediate)
      return db.get('n')
    })
    await Promise.all([1, 2, 3, 4, 5, 6].map(async (step) => {
      for (let i = 0; i < 35; i++) await visit((i * step) % 7)
    }))
    console.log(String(await Promise.all([0, 1, 2, 3, 4, 5, 6].map(visit)))) // 31,31,31,31,31,31,31
    const other = await open('./tenants/8')
    console.log(await visit(8).catch(({ code }) => code)) // VARVE_LOCKED
    other.close()
    console.log(await visit(8), String([busy.size, idle.size])) // 1 0,2
    idle.clear()`
  return checkProgram(recipe.replace('max: 100', 'max: 2') + requests, 'bullmq')
})

async function checkProgram(text: string, bullmq: string): Promise<void> {
  using directory = temporaryDirectory()
  const cwd = directory.path
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(root, join(cwd, 'node_modules', 'varve'), 'junction')
  for (const peer of ['@upstash', 'bullmq', 'ioredis', 'keyv', 'lru-cache', 'unstorage']) {
    symlinkSync(
      join(root, 'node_modules', peer === 'bullmq' ? bullmq : peer),
      join(cwd, 'node_modules', peer),
      'junction'
    )
  }
  const start = text.includes('port: 9002') ? serveCluster : serve
  const served = text.includes('port: 9000') ? await start(join(cwd, 'served')) : undefined
  writeFileSync(join(cwd, 'program.mjs'), served === undefined ? text : withPorts(text, served.ports))
  const bucket = /s3:\/\/([\w-]+)/.exec(text)?.[1]
  await using s3 = bucket === undefined ? undefined : await startMockS3(bucket)
  const env = { ...s3?.env, BACKUP_KEY: 'ab'.repeat(32) }
  const { code, stdout, stderr } = await runNode(['program.mjs'], { cwd, env })
  await served?.stop()
  const promised = [...text.matchAll(/^.*console\.log\(.*\/\/ (.*)$/gm)].map((match) => match[1])
  expect([code, stderr]).toEqual([0, ''])
  expect(stdout.trimEnd().split('\n')).toEqual(promised)
}

interface Served {
  readonly ports: readonly number[]
  stop(): Promise<void>
}

/** A server as `varve serve` starts one, on a port that the system chooses. */
async function serve(directory: string): Promise<Served> {
  const store = await DatabaseStore.open(directory)
  const server = await Server.listen({ store, port: 0 })
  const stop = async () => {
    await server.stop()
    await store.close()
  }
  return { ports: [server.address.port], stop }
}

async function serveCluster(): Promise<Served> {
  const cluster = await ClusterProcesses.start(withoutElections)
  return { ports: cluster.nodes.map(({ port }) => port), stop: () => cluster[Symbol.asyncDispose]() }
}
