// The release check leaves out no test, fails for what it has not checked, and resumes.
import { readFileSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { runSideBySide, stepsLeft, verdictOf } from '../../../scripts/long/release/check.mjs'
import { planOfRelease, type Step } from '../../../scripts/long/release/plan.mjs'
import { Results } from '../../../scripts/long/release/results.mjs'
import { runStep } from '../../../scripts/long/release/step.mjs'
import { scratch } from '../../support/directory.ts'
import { testFiles, tiers } from '../../tiers.mjs'
import { npmScripts, textOf } from './support/shell.ts'

const stepOf = (name: string, isAlone = false): Step => ({ name, args: [], isAlone })

test('its plan has each file that CI leaves out, and the tagged tests of the others', () => {
  const { steps } = planOfRelease()
  const names = (tagged: string) => steps.filter((step) => step.tagged === tagged).map(({ name }) => name)
  expect(new Set([...Object.values(tiers).flat(), ...names('too')])).toEqual(new Set(testFiles))
  expect(names('only')).toContain('test/system/released/shards-upgrade.test.ts')
})

test('publishing depends on it', () => {
  const { jobs } = parse(textOf('.github/workflows/release.yml'))
  expect(JSON.stringify(jobs.publish.needs.map((name: string) => jobs[name]))).toContain('test:long -- --release')
  expect(npmScripts['prepublishOnly']).toBe('node scripts/prepublish.mjs')
  expect(textOf('scripts/prepublish.mjs')).toContain("'scripts/long.mjs', '--release', '--status'")
})

describe('a step', () => {
  const writes = (variable: string, content: object) =>
    `fs.writeFileSync(process.env.${variable}, '${JSON.stringify(content)}');`
  const counts = (passed: number, skipped = 0) => writes('VARVE_TEST_SUMMARY', { passed, failed: 0, skipped })
  const skips = (name: string) => writes('VARVE_SKIP_REPORT', { name, reason: 'a reason' })
  const run = (program: string, more = {}) => runStep({ ...stepOf('a'), args: ['-e', program], ...more }, scratch())

  test.each([
    ['passed tests', counts(1)],
    ['a skip that is listed', counts(0, 1) + skips('Jedis')]
  ])('passes with %s', async (_, program) => {
    expect((await run(program)).faults).toEqual([])
  })

  test.each([
    ['exit code 1', `${counts(1)}process.exit(1)`],
    ['exit code 77', 'process.exit(77)'],
    ['SIGKILL', 'process.kill(process.pid, 9)'],
    ['ran no test', counts(0)],
    ['without skipUnless', counts(1, 1)],
    ['skipped "power cuts"', counts(1, 1) + skips('power cuts')]
  ])('fails: %s', async (fault, program) => {
    expect((await run(program)).faults).toEqual([expect.stringContaining(fault)])
  })

  test('gets its seed, and its output is kept', async () => {
    const { log } = await run('console.log(process.env.VARVE_SEED)', { seed: 7 })
    expect(readFileSync(log, 'utf8')).toBe('7\n')
  })
})

test('steps run side by side, except for those that run alone', async () => {
  const running = new Set<string>()
  const seen: string[] = []
  const steps = [...'abcDef'].map((name) => stepOf(name, name === 'D'))
  await runSideBySide(steps, 2, async ({ name }) => {
    seen.push([...running.add(name)].join(''))
    await nextTurn()
    running.delete(name)
  })
  expect([seen, running.size]).toEqual([['a', 'ab', 'bc', 'D', 'e', 'ef'], 0])
})

describe('a check', () => {
  const plan = { steps: [stepOf('a'), stepOf('b')], campaigns: [stepOf('x'), stepOf('y')], minutes: 60 }
  let days = 0

  /** One call of the command. A day passes before each step. */
  function call(directory: string, { commit = 'c1', failing = '', stepsMax = 99, seconds = 600 } = {}) {
    const results = new Results(directory, commit)
    const ran: Step[] = []
    for (const step of stepsLeft(plan, results)) {
      if (ran.length === stepsMax) break
      ran.push(step)
      const faults = step.name === failing ? ['It failed.'] : []
      results.add({ ...step, startedMs: ++days * 86_400_000, seconds, skips: [], faults, log: '' })
    }
    return { ran, names: ran.map(({ name }) => name).join(''), ...verdictOf(plan, results) }
  }

  test('resumes, and passes only when new seeds have filled its hour', () => {
    const directory = scratch()
    expect(call(directory, { stepsMax: 1 })).toMatchObject({ names: 'a', missing: ['b'], hasPassed: false })
    expect(call(directory, { stepsMax: 2 })).toMatchObject({ names: 'bx', missing: [], hasPassed: false })
    expect(call(directory)).toMatchObject({ names: 'yxy', minutes: 60, newSeeds: 4, hasPassed: true })
    expect(call(directory)).toMatchObject({ names: '', hasPassed: true })
    expect(call(directory, { commit: 'c2', stepsMax: 0 })).toMatchObject({ missing: ['a', 'b'], hasPassed: false })
  })

  test('runs each campaign once, even if the other steps have taken the hour', () => {
    const directory = scratch()
    expect(call(directory, { seconds: 3600, stepsMax: 3 })).toMatchObject({ names: 'abx', hasPassed: false })
    expect(call(directory)).toMatchObject({ names: 'y', hasPassed: true })
  })

  test.each(['b', 'y'])('repeats the failed step %s with the same seed, and names it afterwards', (failing) => {
    const directory = scratch()
    const first = call(directory, { failing })
    const failed = first.ran.filter(({ name }) => name === failing)
    expect(first).toMatchObject({ failed, hasPassed: false })
    expect(call(directory)).toMatchObject({ ran: failed, flaky: failed, hasPassed: true })
  })

  test('counts the time of steps that overlap once', () => {
    const results = new Results(scratch(), 'c1')
    const add = (minute: number, minutes: number) =>
      results.add({ name: 'a', startedMs: minute * 60_000, seconds: minutes * 60, skips: [], faults: [], log: '' })
    add(1, 1)
    add(0, 5)
    add(4, 3)
    expect(results.minutes).toBe(7)
  })
})
