// The page of the metrics. It runs the code that answers a scrape, and reads the families from its text. No real server
// has all of them at once, so that code gets its figures from a stand-in in which every part is present.
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { exposeAll } from '../../dist/server/http/metrics/all.js'
import { ProcessMetrics } from '../../dist/server/http/metrics/process.js'
import { filesUnder, inRoot } from '../support/project.mjs'
import { code, escaped, grouped, table } from './markdown.mjs'

/** The heading for the metrics of each file of server/http/metrics/. */
const headings = {
  'all.ts': 'General metrics',
  'engine.ts': 'Metrics of the engine: log, disk, flushes, compactions and cache',
  'server.ts': 'Metrics of connections and commands',
  'cluster.ts': 'Metrics of a cluster and its shards',
  'operations.ts': 'Metrics of backups and certificates',
  'process.ts': 'Metrics of the process'
}

/** Each of its properties, elements and results is the stand-in again. As a number it is 1. */
const anything = new Proxy(() => {}, {
  apply: () => anything,
  get(_, name) {
    if (name === 'then') return undefined
    if (name === Symbol.toPrimitive) return () => 1
    if (name === Symbol.iterator) return () => [anything, anything].values()
    if (name === 'map' || name === 'flatMap') return (each) => [anything][name](each)
    return anything
  }
})

async function scrape() {
  const process = new ProcessMetrics()
  const given = { process, shard: undefined }
  const text = await exposeAll(new Proxy(given, { get: (_, name) => (name in given ? given[name] : anything) }))
  process.close()
  return text
}

/**
 * The labels of a family's samples. A label has several values only if the code names them, and those are listed.
 *
 * @param {string} samples
 */
function labelsIn(samples) {
  const pairs = [...samples.matchAll(/(\w+)="([^"]*)"/g)].filter(([, name]) => name !== 'le' && name !== 'quantile')
  return grouped(pairs, ([, name]) => name).map(([name, found]) => {
    const values = [...new Set(found.map(([, , value]) => value))]
    return values.length > 1 ? `${code(name)} (${values.join(', ')})` : code(name)
  })
}

/** @returns {Promise<string[]>} */
export async function metricsPage() {
  const families = (await scrape()).matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)\n((?:[^#].*\n)*)/gm)
  const rows = new Map(
    [...families].map(([, name, help, type, samples]) => [
      name,
      [code(name), type, labelsIn(samples).join(', '), escaped(help)]
    ])
  )
  const fileOf = new Map(
    filesUnder('server/http/metrics', (name) => name.endsWith('.ts')).flatMap((path) =>
      [...readFileSync(inRoot(path), 'utf8').matchAll(/'((?:varve|process|nodejs)_\w+)'/g)].map(([, name]) => [
        name,
        basename(path)
      ])
    )
  )
  const missing = [...fileOf.keys()].filter((name) => !rows.has(name))
  if (missing.length > 0) {
    throw new Error(`The stand-in of scripts/reference/metrics.mjs does not reach ${missing.join(', ')}. Extend it.`)
  }
  return [
    '# Metrics',
    `A server with \`http.port\` serves these metrics for Prometheus at [\`/metrics\`](../server/server.md#health-and-metrics). It leaves out those of
the parts that it does not have, such as a cluster or an archive. On the member of a shard, every sample also has the label \`shard\`.`,
    ...grouped(rows, ([name]) => headings[fileOf.get(name)] ?? 'Other metrics').flatMap(([heading, members]) => [
      `## ${heading}`,
      table(
        ['metric', 'type', 'labels', 'meaning'],
        members.map(([, row]) => row)
      )
    ])
  ]
}
