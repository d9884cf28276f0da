// deploy/monitoring: the alerts and the dashboard ask for metrics that a cluster has, and the alerts come when they should.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { temporaryDirectory } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'

const monitoring = join(root, 'deploy', 'monitoring')
const read = (name: string): string => readFileSync(join(monitoring, name), 'utf8')

interface Alerts {
  readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[]
}

interface Dashboard {
  readonly panels: readonly {
    readonly type: string
    readonly targets: readonly { readonly expr: string; readonly instant?: boolean }[]
  }[]
}

// test/system/operations/shards.test.ts covers the second group of alerts, and the panels in the row of the shards.
const alerts = (parse(read('alerts.yml')) as Alerts).groups.slice(0, 1).flatMap(({ rules }) => rules)
const panels = (JSON.parse(read('dashboard.json')) as Dashboard).panels.flatMap(({ targets }) => targets)

/** The labels that Prometheus adds, and that of shards. */
const added = new Set(['job', 'instance', 'le', 'shard'])

/** What an expression asks for, and the text of /metrics does not have. */
function missingIn(metrics: string, expr: string): string[] {
  return [...expr.matchAll(/\b((?:varve|process|nodejs)_\w+)(?:\{([^}]*)\})?/g)].flatMap(
    ([, name = '', matchers = '']) => {
      const family = name.replace(/_(bucket|count|sum)$/, '')
      if (!new RegExp(`^# TYPE (${name}|${family}) `, 'm').test(metrics)) return [name]
      return [...matchers.matchAll(/(\w+)=~?"([^"]*)"/g)].flatMap(([, label = '', value = '']) =>
        added.has(label) || new RegExp(`^${name}\\{.*\\b${label}="(${value})"`, 'm').test(metrics)
          ? []
          : [`${name} with ${label} ${value}`]
      )
    }
  )
}

async function metricsOfCluster(): Promise<string> {
  using archive = temporaryDirectory()
  await using cluster = await ClusterProcesses.start({
    ...withoutElections,
    yaml: `http: { port: 0 }\narchive: { url: "${pathToFileURL(archive.path)}" }`
  })
  await cluster.leader()
  const urls = cluster.nodes.map(({ said }) => /http:\S+\/metrics/.exec(said)?.[0] ?? '')
  // Only the leader knows how far the others are.
  return (await Promise.all(urls.map(async (url) => (await fetch(url)).text()))).join('')
}

test('all metrics of alerts and dashboard exist', async () => {
  const metrics = await metricsOfCluster()
  expect([...alerts, ...panels].length).toBeGreaterThan(25)
  expect([...alerts, ...panels].flatMap(({ expr }) => missingIn(metrics, expr))).toEqual([])
  expect(missingIn(metrics, 'rate(varve_gone_total[5m]) + varve_health{state="well", job="varve"}')).toEqual([
    'varve_gone_total',
    'varve_health with state well'
  ])
})

test('a stat panel asks for the present, because over a time range it would also show every former leader', () => {
  const stats = (JSON.parse(read('dashboard.json')) as Dashboard).panels.filter(({ type }) => type === 'stat')
  expect(new Set(stats.flatMap(({ targets }) => targets.map(({ instant }) => instant)))).toEqual(new Set([true]))
})

describe.runIf(skipUnless('promtool', hasCommand('promtool'), 'needs the Debian package prometheus'))(
  'promtool',
  () => {
    const promtool = (...args: string[]) => {
      const { status, stdout, stderr } = spawnSync('promtool', args, { cwd: root, encoding: 'utf8' })
      return { status, said: status === 0 ? '' : stdout + stderr }
    }

    test('takes the configuration, with its rules', () => {
      expect(promtool('check', 'config', join(monitoring, 'prometheus.yml'))).toEqual({ status: 0, said: '' })
    })

    test('the alerts come when they should', { tags: 'long' }, () => {
      expect(promtool('test', 'rules', join(root, 'test', 'system', 'deploy', 'alerts.test.yml'))).toEqual({
        status: 0,
        said: ''
      })
    })
  }
)
