// Prometheus: a real server that scrapes nodes on loopback and evaluates the rules of deploy/monitoring.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { parse, stringify } from 'yaml'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { temporaryDirectory } from '../../../support/directory.ts'
import { hasCommand } from '../../../support/skip.ts'
import { root, tracked } from '../../../support/varve.ts'

export const needsPrometheus = ['promtool', hasCommand('prometheus'), 'needs the Debian package prometheus'] as const
export const patiently = { timeout: 120_000, interval: 100 }
export const monitoringFile = (name: string): string => readFileSync(join(root, 'deploy', 'monitoring', name), 'utf8')

interface Series {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [seconds: number, value: string]
}

export class Prometheus {
  readonly #port: number

  private constructor(port: number) {
    this.#port = port
  }

  /**
   * Resolves once all ports were scraped; the server ends with the test. `hurried` scrapes every second, and lets an
   * alert fire when its unchanged expression has held for a second.
   */
  static async start(httpPorts: readonly number[], pace: 'hurried' | 'as deployed' = 'hurried'): Promise<Prometheus> {
    const directory = temporaryDirectory()
    const config = parse(monitoringFile('prometheus.yml'))
    let rules = monitoringFile('alerts.yml')
    config.scrape_configs[0].static_configs = [{ targets: httpPorts.map((port) => `127.0.0.1:${port}`) }]
    if (pace === 'hurried') {
      config.global = parse('{ scrape_interval: 1s, evaluation_interval: 250ms }')
      rules = rules.replace(/ for: \w+/g, ' for: 1s')
    }
    writeFileSync(join(directory.path, 'prometheus.yml'), stringify(config))
    writeFileSync(join(directory.path, 'alerts.yml'), rules)
    const [port = 0] = await steadyPorts(1)
    const args = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=127.0.0.1:${port}`]
    const child = tracked(spawn('prometheus', args, { cwd: directory.path, stdio: 'ignore' }))
    const ended = once(child, 'exit')
    onTestFinished(async () => {
      child.kill('SIGKILL')
      await ended
      directory[Symbol.dispose]()
    })
    const prometheus = new Prometheus(port)
    await expect.poll(() => prometheus.query('up == 1'), patiently).toHaveLength(httpPorts.length)
    return prometheus
  }

  async query(expression: string): Promise<readonly Series[]> {
    const answer = await fetch(`http://127.0.0.1:${this.#port}/api/v1/query?query=${encodeURIComponent(expression)}`)
    if (!answer.ok) throw new Error(`${expression}: ${await answer.text()}`)
    return ((await answer.json()) as { data: { result: Series[] } }).data.result
  }

  /** Expects that the alerts are silent before the event, and fire after it. */
  async raises(alerts: readonly string[], event: () => unknown): Promise<void> {
    await this.resolves(alerts)
    await event()
    await expect.poll(() => this.#firing(alerts), patiently).toEqual(alerts)
  }

  async resolves(alerts: readonly string[]): Promise<void> {
    await expect.poll(() => this.#firing(alerts), patiently).toEqual([])
  }

  async #firing(alerts: readonly string[]): Promise<string[]> {
    const firing = await this.query('ALERTS{alertstate="firing"}')
    return alerts.filter((name) => firing.some(({ metric }) => metric['alertname'] === name))
  }
}
