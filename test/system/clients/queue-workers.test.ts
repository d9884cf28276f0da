// Debian's Sidekiq, Celery and RQ, unmodified and with the settings of docs/queues.md, on a server and on a cluster.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { serve } from '../../../server/start/index.ts'
import { atEnd } from '../../server/support/served.ts'
import { scratch } from '../../support/directory.ts'
import { blocksOf, sectionOf, withPorts } from '../../support/pages.ts'
import { skipUnless } from '../../support/skip.ts'
import { tracked } from '../../support/varve.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'

type Command = readonly [string, ...string[]]

interface Library {
  readonly name: string
  readonly debianPackage: string
  readonly language: 'ruby' | 'python'
  readonly worker: Command
  readonly workerOfCluster?: Command
  readonly client: Command
  readonly prints: object
}

const python = '/usr/bin/python3'

const libraries: readonly Library[] = [
  {
    name: 'Sidekiq',
    debianPackage: 'ruby-sidekiq',
    language: 'ruby',
    worker: ['/usr/bin/sidekiq', '-r', './sidekiq_jobs.rb', '-c', '3', '-q', 'default', '-q', 'other'],
    client: ['/usr/bin/ruby', 'sidekiq_jobs.rb'],
    prints: { first: 'Grüße', sum: 1_275, due: 'soon', scheduled: [['late']], dead: ['no luck'], enqueued: 0 }
  },
  {
    name: 'Celery',
    debianPackage: 'python3-celery',
    language: 'python',
    worker: [python, '-m', 'celery', '-A', 'celery_jobs', 'worker', '--concurrency', '2'],
    client: [python, 'celery_jobs.py'],
    prints: {
      first: 'Grüße',
      chain: 113,
      chord: 90,
      delayed: 2,
      failed: "ValueError('attempt 3')",
      ping: [{ ok: 'pong' }]
    }
  },
  {
    name: 'RQ',
    debianPackage: 'python3-rq',
    language: 'python',
    worker: ['/usr/bin/rq', 'worker', '--config', 'settings', '--with-scheduler'],
    workerOfCluster: [python, 'settings.py'],
    client: [python, 'rq_jobs.py'],
    prints: { results: ['Grüße', 2, 42], failure: 'ZeroDivisionError: division by zero', scheduled: true, workers: 1 }
  }
]

/** The section of a library has its settings for a server, and then those for a cluster. */
const settingsOf = ({ name, language }: Library) => blocksOf(sectionOf('docs/queues.md', name), language)

async function expectJobsDone(library: Library, settings: string): Promise<void> {
  const cwd = scratch()
  cpSync(join(import.meta.dirname, 'support', 'workers'), cwd, { recursive: true })
  writeFileSync(join(cwd, library.language === 'ruby' ? 'settings.rb' : 'settings.py'), settings)
  const options = { cwd, env: { ...process.env, LC_ALL: 'C.UTF-8' } }
  // The worker has children, which end with its process group.
  const worker = spawn(library.worker[0], library.worker.slice(1), { ...options, detached: true })
  let log = ''
  for (const output of [worker.stdout, worker.stderr]) output.on('data', (text) => (log += text))
  const ended = once(worker, 'close')
  atEnd(async () => {
    if (worker.exitCode === null) process.kill(-(worker.pid as number), 'SIGKILL')
    await ended
  })
  const client = promisify(execFile)(library.client[0], library.client.slice(1), options)
  tracked(client.child)
  const { stdout } = await Promise.race([client, ended.then(() => expect.unreachable(`The worker ended:\n${log}`))])
  expect(JSON.parse(stdout)).toEqual(library.prints)
  expect(log).not.toMatch(/Redis::\w*Error|redis\.exceptions|will evict/)
}

describe.each(libraries)('$name', (library) => {
  const { debianPackage } = library
  const isInstalled = existsSync(`/var/lib/dpkg/info/${debianPackage}.list`)
  const runs = test.runIf(skipUnless(debianPackage, isInstalled, `needs Debian's ${debianPackage}`))
  const [ofServer = '', ofCluster = ''] = settingsOf(library)

  runs('on a server', async () => {
    const server = await serve({ temporary: true, port: 0 })
    atEnd(() => server.close())
    await expectJobsDone(library, withPorts(ofServer, [server.port as number]))
  })

  runs('on a cluster', async () => {
    const cluster = await ClusterProcesses.start(withoutElections)
    atEnd(() => cluster[Symbol.asyncDispose]())
    const ports = cluster.nodes.map(({ port }) => port)
    await expectJobsDone({ ...library, worker: library.workerOfCluster ?? library.worker }, withPorts(ofCluster, ports))
  })
})
