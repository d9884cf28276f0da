// The manual's examples and settings for clients of a cluster work again after the leader is killed, and after its machine
// has become a black hole. The seconds are printed, and not judged.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { CondaEnvironment } from '../../../scripts/support/conda.mjs'
import { canPart } from '../../../scripts/support/network/network.mjs'
import { report } from '../../support/campaign.ts'
import { blocksOf, sectionOf } from '../../support/pages.ts'
import { skipUnless } from '../../support/skip.ts'
import { needsEtcd } from '../shards/support/shards.ts'
import { type Loss, loseLeader, type Program } from './support/lost-leader.ts'

const clientsPage = 'docs/cluster/clients.md'
const queuesPage = 'docs/queues.md'
const python = '/usr/bin/python3'

function found(path: string, heading: string, pattern: RegExp): string {
  const [, text] = pattern.exec(sectionOf(path, heading).text) ?? []
  return text ?? expect.unreachable(`"${heading}" of ${path} lacks ${pattern}.`)
}

const rowOf = (client: string) => found(clientsPage, 'Failed machines', new RegExp(`^\\| ${client} \\| \`(.*?)\``, 'm'))

/** The manual has its members on three ports of one machine, and the test on one port of three machines. */
function onMachines(example: string): string {
  const hostOf = (port: string) => `10.77.0.${Number(port) - 8999}`
  const moved = example
    .replace(/\{ host, port: (900\d) \}/g, (_, port) => `{ host: '${hostOf(port)}', port: 9000 }`)
    .replace(/127\.0\.0\.1(:|', )(900\d)/g, (_, between, port) => `${hostOf(port)}${between}9000`)
    .replace("host: '127.0.0.1', port: port", 'host: "10.77.0.#{port - 8999}", port: 9000')
  expect(moved).not.toContain('127.0.0.1')
  return moved
}

const ofNode = (library: string, kind: string, options = '{}'): Program => ({
  name: `${library} ${kind}`,
  commands: [[process.execPath, join(import.meta.dirname, 'support/pulses/pulse.mjs'), kind, library, options]]
})

const ioredis = (library: string) =>
  ofNode(library, 'Redis', onMachines(found(clientsPage, 'Clients of a cluster', /new Redis\((.*)\)/)))
const ioredisCluster = (library: string) => ofNode(library, 'Cluster', `{ ${rowOf('ioredis `Cluster`')} }`)
const bullmq = (library: string) =>
  ofNode(library, 'Queue', onMachines(found(queuesPage, 'On a cluster', /const connection = (.*)/)))
const bullmqOnCluster = (library: string) =>
  ofNode(library, 'QueueOnCluster', `{ ${found(queuesPage, 'On a cluster', /`(redisOptions: .*?)`/)} }`)

function createSentinel(library: 'redis' | 'redis5'): Program {
  const ofVersion = library === 'redis5' ? found(clientsPage, 'Client libraries', /`(nodeClientOptions: .*?)`/) : ''
  return ofNode(library, 'createSentinel', `{ ${rowOf('node-redis `createSentinel`')}, ${ofVersion} }`)
}

function createCluster(): Program {
  const setting = found(clientsPage, 'createCluster after the loss of the leader', /Version 6 needs `(.*?)`/)
  return ofNode('redis', 'createCluster', `{ ${setting} }`)
}

const hasDebian = (name: string): boolean =>
  skipUnless(name, existsSync(`/var/lib/dpkg/info/${name}.list`), `needs Debian's ${name}`)

/** `RedisCluster` of Debian's version fails when it looks for the next leader, so this is a newer one. */
function redisPy(kind: 'Sentinel' | 'RedisCluster'): Program[] {
  const conda = new CondaEnvironment('conda-redis-py', ['redis-py=7.4.0'], ['--no-deps'])
  if (!skipUnless('redis-py 7', conda.install(), 'needs micromamba')) return []
  const settings = rowOf(`redis-py \`${kind}\``)
  return [
    {
      name: `redis-py ${kind}`,
      commands: [['env', `PYTHONPATH=${conda.directory}`, python, 'pulse.py', kind, settings]]
    }
  ]
}

function queueOf(name: string, debianPackage: string, worker: readonly string[], kind = name): Program[] {
  if (!hasDebian(debianPackage)) return []
  const isRuby = debianPackage.startsWith('ruby')
  const [, ofCluster = ''] = blocksOf(sectionOf(queuesPage, name), isRuby ? 'ruby' : 'python')
  const pulse = isRuby ? ['/usr/bin/ruby', 'pulse.rb'] : [python, 'pulse.py', kind]
  return [
    { name, commands: [pulse, worker], files: { [isRuby ? 'settings.rb' : 'settings.py']: onMachines(ofCluster) } }
  ]
}

const celery = (kind: 'Celery' | 'Celery-get') =>
  queueOf('Celery', 'python3-celery', [python, '-m', 'celery', '-A', 'celery_jobs', 'worker', '-c', '2'], kind)

const queues = (): Program[] => [
  ...['bullmq5', 'bullmq'].map(bullmq),
  ...queueOf('Sidekiq', 'ruby-sidekiq', ['/usr/bin/sidekiq', '-r', './sidekiq_jobs.rb', '-c', '3']),
  ...celery('Celery'),
  // The loop is the supervisor that the manual asks for.
  ...queueOf('RQ', 'python3-rq', ['sh', '-c', `while sleep 1; do ${python} settings.py; done`])
]

const common = (): Program[] => [
  ofNode('varve/client', 'Client'),
  ioredis('ioredis'),
  ioredisCluster('ioredis'),
  createSentinel('redis')
]

const further = (): Program[] => [
  ioredis('ioredis5'),
  ioredisCluster('ioredis5'),
  createSentinel('redis5'),
  ...redisPy('Sentinel'),
  ...redisPy('RedisCluster'),
  bullmqOnCluster('bullmq')
]

const ofShards = (): Program[] => [
  ofNode('varve/client', 'Client'),
  ioredisCluster('ioredis'),
  bullmqOnCluster('bullmq'),
  ...redisPy('RedisCluster')
]

async function expectRecovery(programs: readonly Program[], loss: Loss): Promise<void> {
  const { stuck, ...figures } = await loseLeader(programs, loss)
  const name = expect.getState().currentTestName ?? ''
  console.log(`${name}: ${JSON.stringify(figures)}`)
  report(name, figures)
  expect(stuck).toEqual([])
}

test('the example for ioredis has the setting of the table', () => {
  expect(ioredis('ioredis').commands[0]?.at(-1)).toContain(rowOf('ioredis with Sentinel'))
})

describe.runIf(skipUnless('partitions', canPart(), 'needs root, namespaces and iptables'))('a lost leader', () => {
  test('black hole: the common clients', () => expectRecovery(common(), { fault: 'black hole' }))

  test('kill: the common clients', { tags: 'long' }, () => expectRecovery(common(), { fault: 'kill' }))

  for (const fault of ['black hole', 'kill'] as const) {
    test(`${fault}: further clients and job queues`, { tags: 'long' }, () =>
      expectRecovery([...further(), ...queues()], { fault })
    )

    test.runIf(skipUnless(...needsEtcd))(`${fault}: clients of shards`, { tags: 'long' }, () =>
      expectRecovery(ofShards(), { fault, isSharded: true })
    )

    // The parameter would also help the other clients, so these run apart.
    test(`${fault}: clients that need a parameter of Linux`, { tags: 'long' }, () => {
      const command = rowOf('node-redis 6 `createCluster`')
      expect(sectionOf(queuesPage, 'Celery').text).toContain(command)
      const sysctl = [command.replace('sysctl ', '')]
      return expectRecovery([createCluster(), ...celery('Celery-get')], { fault, sysctl })
    })
  }
})
