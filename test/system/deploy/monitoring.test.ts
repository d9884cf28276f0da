// deploy/monitoring: the alerts and the dashboard ask for metrics that a cluster has, and the alerts come when they should.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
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

/** The samples of a node in the five minutes after a good one. A series without samples ends. */
const states = {
  well: { up: '1x20', starting: '0x20', leader: '1x20' },
  leaderless: { up: '1x20', starting: '0x20', leader: '0x20' },
  down: { up: '0x20' },
  gone: {},
  opening: { up: '1x20', starting: '1x20' },
  crashing: { up: '1 0 '.repeat(10), starting: '1 stale '.repeat(10), leader: '0 stale '.repeat(10) },
  restarted: { up: '0 1x19', starting: 'stale 1 0x18', leader: 'stale _ 1x18' }
}

const outages: readonly [nodes: (keyof typeof states)[], critical?: string][] = [
  [['well', 'well', 'well']],
  [['down', 'well', 'well']],
  [['gone', 'well', 'well']],
  [['opening', 'well', 'well']],
  [['restarted', 'restarted', 'restarted']],
  [['down', 'down', 'leaderless'], 'VarveNoLeader'],
  [['gone', 'gone', 'leaderless'], 'VarveNoLeader'],
  [['leaderless', 'leaderless', 'leaderless'], 'VarveNoLeader'],
  [['down', 'down', 'down'], 'VarveNoNodeServes'],
  [['gone', 'gone', 'gone'], 'VarveNoNodeServes'],
  [['down', 'gone', 'opening'], 'VarveNoNodeServes'],
  [['opening', 'opening', 'opening'], 'VarveNoNodeServes'],
  [['crashing', 'crashing', 'crashing'], 'VarveNoNodeServes'],
  [['down'], 'VarveNoNodeServes'],
  [[], 'VarveNoNodeServes']
]

function ruleTestOf([nodes, critical]: (typeof outages)[number]): string {
  const series = nodes.flatMap((state, i) => {
    const { up = 'stale', starting = 'stale', leader = 'stale' }: Record<string, string> = states[state]
    const labels = `{job="varve", instance="varve${i}"}`
    return [
      { series: `up${labels}`, values: `1x3 ${up}` },
      { series: `varve_starting${labels}`, values: `0x3 ${starting}` },
      { series: `varve_cluster_leader${labels}`, values: `1x3 ${leader}` }
    ]
  })
  return `
  - name: "${nodes.join(', ')}"
    interval: 15s
    input_series: ${JSON.stringify([...series, { series: 'up{job="other"}', values: '1x24' }])}
    promql_expr_test:
      - expr: group by (alertname) (count_over_time(ALERTS{severity="critical", alertstate="firing"}[5m]))
        eval_time: 5m
        exp_samples: ${JSON.stringify(critical ? [{ labels: `{alertname="${critical}"}`, value: 1 }] : [])}`
}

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

    test('each outage raises a critical alert, and no failure that the cluster survives does', () => {
      using directory = temporaryDirectory()
      const file = join(directory.path, 'outages.yml')
      const rules = JSON.stringify(join(monitoring, 'alerts.yml'))
      writeFileSync(file, `rule_files: [${rules}]\nevaluation_interval: 15s\ntests:${outages.map(ruleTestOf).join('')}`)
      expect(promtool('test', 'rules', file)).toEqual({ status: 0, said: '' })
    })

    test('the alerts come when they should', { tags: 'long' }, () => {
      expect(promtool('test', 'rules', join(root, 'test', 'system', 'deploy', 'alerts.test.yml'))).toEqual({
        status: 0,
        said: ''
      })
    })
  }
)
