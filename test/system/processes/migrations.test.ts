// Four processes migrate a shared database through several releases. The runner, the owner or any of them is killed at
// random moments, and started again.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { campaign, progress, report, seedOf } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { randomOf } from '../../support/random.mjs'

const name = 'killed migrations'
const releases = campaign(name, { short: 2, long: 40 })
const random = randomOf(seedOf(name))
const below = (bound: number): number => Math.floor(random() * bound)
const [users, stepsPerRelease, killsPerRelease] = [200, 3, 6]

interface Line {
  readonly pid: number
  readonly word: string
  readonly detail: string
}

class Release {
  readonly #living = new Map<number, ChildProcess>()
  readonly #plan

  constructor(path: string, version: number, declaresFirst: boolean) {
    const folder = scratch()
    const gates = { start: join(folder, 'start'), end: join(folder, 'end') }
    this.#plan = { path, version, declaresFirst, gates, journal: join(folder, 'journal') }
    writeFileSync(this.#plan.journal, '')
  }

  /** Resolves to the journal of all processes. */
  async run(): Promise<Line[]> {
    for (let i = 0; i < 4; i++) this.#start()
    await this.#untilAll('open')
    writeFileSync(this.#plan.gates.start, '')
    for (let kills = 0; kills < killsPerRelease; kills++) {
      const length = this.#read().length + below(12)
      await this.#until((lines) => lines.length >= length || this.#has(lines, 'last'))
      // The last kill meets the end of the last step, its record or the build of the index.
      if (kills === killsPerRelease - 1) writeFileSync(this.#plan.gates.end, '')
      await sleep(below(8))
      await this.#kill(this.#victim())
      this.#start()
    }
    const lines = await this.#untilAll('indexed')
    await Promise.all([...this.#living.keys()].map((pid) => this.#kill(pid)))
    return lines
  }

  #start(): void {
    const child = fork(new URL('support/migrator.mjs', import.meta.url), [JSON.stringify(this.#plan)], { execArgv: [] })
    atEnd(() => child.kill('SIGKILL'))
    this.#living.set(child.pid as number, child)
  }

  #victim(): number {
    const pids = [...this.#living.keys()]
    const [role, any] = [['begin', 'owns', 'none'][below(3)], pids[below(4)] as number]
    return this.#read().findLast(({ pid, word }) => word === role && pids.includes(pid))?.pid ?? any
  }

  async #kill(pid: number): Promise<void> {
    const child = this.#living.get(pid) as ChildProcess
    this.#living.delete(pid)
    appendFileSync(this.#plan.journal, `${pid} killed \n`)
    child.kill('SIGKILL')
    await once(child, 'exit')
  }

  #read(): Line[] {
    const lines = readFileSync(this.#plan.journal, 'utf8').matchAll(/^(\d+) (\w+) (.*)\n/gm)
    return [...lines].map(([, pid, word = '', detail = '']) => ({ pid: Number(pid), word, detail }))
  }

  #has(lines: readonly Line[], wanted: string): boolean {
    return lines.some(({ pid, word }) => word === wanted && this.#living.has(pid))
  }

  #untilAll(wanted: string): Promise<Line[]> {
    return this.#until(
      (lines) => lines.filter(({ pid, word }) => word === wanted && this.#living.has(pid)).length === 4
    )
  }

  async #until(holds: (lines: Line[]) => boolean): Promise<Line[]> {
    for (; ; await sleep(2)) {
      const lines = this.#read()
      expect(lines.filter(({ word }) => word === 'failed')).toEqual([])
      for (const child of this.#living.values()) expect(child.exitCode ?? child.signalCode).toBeNull()
      if (holds(lines)) return lines
    }
  }
}

const figures = { kills: 0, ofRunners: 0, ofOwners: 0, takeovers: 0, repeatsInCall: 0 }

function check(lines: readonly Line[], version: number): void {
  const killed = new Set<number>()
  let [runner, owner, step, hasEnded, isOver] = [0, 0, version - stepsPerRelease, true, false]
  for (const [at, { pid, word, detail }] of lines.entries()) {
    const place = `line ${at} of ${JSON.stringify(lines)}`
    if (word === 'owns') owner = pid
    if (word === 'killed') {
      killed.add(pid)
      figures.kills++
      figures.ofRunners += Number(pid === runner && !isOver)
      figures.ofOwners += Number(pid === owner)
    }
    if (word === 'begin') {
      const isTakeover = runner !== 0 && pid !== runner
      const isRepeat = Number(detail) === step && runner !== 0 && (isTakeover || !hasEnded)
      expect(!isTakeover || killed.has(runner), `only a killed runner is replaced: ${place}`).toBe(true)
      expect(!isOver && (isRepeat || (hasEnded && Number(detail) === step + 1)), `the order: ${place}`).toBe(true)
      figures.takeovers += Number(isTakeover)
      figures.repeatsInCall += Number(isRepeat && !isTakeover)
      ;[runner, step, hasEnded] = [pid, Number(detail), false]
    }
    if (word === 'progress' || word === 'end') expect([pid, Number(detail)], place).toEqual([runner, step])
    hasEnded ||= word === 'end'
    isOver ||= word === 'migrated'
    if (word === 'migrated' || word === 'indexed')
      expect([step, hasEnded, detail], place).toEqual([version, true, String(users)])
  }
}

test('steps run one at a time and in order, and each changes every entry once', async () => {
  const path = scratch()
  const entriesAt = (version: number) =>
    Array.from({ length: users }, (_, i) => {
      const trail = Array.from({ length: version }, (_, at) => at + 1)
      return [`user:${1000 + i}`, { [`mail${version}`]: `Mail ${i}`, trail }] as const
    })
  const created = await open(path, { valueEncoding: 'json' })
  await created.load(entriesAt(0))
  await created.index('mail', (user) => (user as { mail0: string }).mail0, { unique: true }).ready
  await created.close()
  for (let release = 1; release <= releases; release++) {
    progress(`${name}: release ${release} of ${releases}`)
    const version = release * stepsPerRelease
    check(await new Release(path, version, release % 2 === 0).run(), version)
    await using db = await open(path, { valueEncoding: 'json', readOnly: true })
    expect(await db.iterator().all()).toEqual(entriesAt(version))
  }
  expect((await verify(path)).ok).toBe(true)
  expect(figures.kills).toBe(releases * killsPerRelease)
  report(name, { releases, ...figures })
})
