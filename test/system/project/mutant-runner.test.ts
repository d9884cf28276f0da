// The rule for mutants, on a small random test that logs its runs.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { MutantRunner } from '../../support/mutants/runner.ts'

/** The unchanged code fails at seed 99, and a search tries the seeds 10 to 12. */
function setUp() {
  const directory = scratch()
  const file = join(directory, 'random.ts')
  const log = join(directory, 'log')
  writeFileSync(
    file,
    `import { appendFileSync } from 'node:fs'
    let runs = 0
    const name = 'control', fails = (seed: number) => seed === 99
    export async function run({ seed, seedClass }) {
      runs++
      appendFileSync(${JSON.stringify(log)}, name + ' ' + seedClass + seed + '\\n')
      return (await fails(seed)) ? { violation: { promised: 'order', sentence: 'It is wrong.' } } : {}
    }`
  )
  const runner = new MutantRunner({ file, exportName: 'run' })
  const detect = (condition: string, storedSeed?: number, seedClass = 'a') => {
    const edits = [
      { file, find: "'control'", replace: "'mutant'" },
      { file, find: 'seed === 99', replace: condition }
    ]
    return runner.detect({ name: 'wrong', seedClass, edits }, { storedSeed, firstSeed: 10, seedsMax: 3 })
  }
  return { runner, detect, runs: () => readFileSync(log, 'utf8').trim().split('\n') }
}

test('a stored seed needs no search, and mutants share the control run of a seed and class', async () => {
  const { detect, runs } = setUp()
  expect(await detect('true', 5)).toEqual({ seed: 5, reason: 'Violated: order. It is wrong.' })
  await detect('seed > 0', 5)
  await detect('true', 5, 'b')
  expect(runs()).toEqual(['mutant a5', 'control a5', 'mutant a5', 'mutant b5', 'control b5'])
})

test('a search follows if the mutant passes its stored seed', async () => {
  const { detect, runs } = setUp()
  expect(await detect('seed === 11', 5)).toMatchObject({ seed: 11 })
  expect(runs()).toEqual(['mutant a5', 'mutant a10', 'mutant a11', 'mutant a11', 'control a11'])
})

test('a search ends after its number of seeds', async () => {
  const { detect, runs } = setUp()
  await expect(detect('seed === 13')).rejects.toThrow('The mutant "wrong" passes 3 seeds from 10.')
  expect(runs()).toEqual(['mutant a10', 'mutant a11', 'mutant a12'])
})

test('a failure that needs earlier seeds in its process does not count', async () => {
  await expect(setUp().detect('runs > 1')).rejects.toThrow('passes 3 seeds')
})

test('a seed at which the unchanged code fails detects no mutant', async () => {
  const { detect } = setUp()
  for (const condition of ['true', 'seed > 0'])
    await expect(detect(condition, 99)).rejects.toThrow('The unchanged code fails at seed 99 of the class a. Violated')
})

test.each([
  ['throws a TypeError', 'seed.missing.length', /Cannot read/],
  ['ends its process', 'process.exit(0)', /exit code 0/],
  ['waits for an event that cannot come', 'new Promise(() => {})', /exit code 13/]
])('a mutant that %s is detected', async (_, condition, reason) => {
  expect(await setUp().detect(condition)).toEqual({ seed: 10, reason: expect.stringMatching(reason) })
})

test.each([
  ['has a syntax error', 'true)'],
  ['throws on import', "true; throw new Error('early')"],
  ['uses an undeclared name', 'renamed > 0']
])('a mutant that %s does not load', async (_, condition) => {
  await expect(setUp().detect(condition, 5)).rejects.toThrow('The mutant "wrong" does not load')
})

test('a mutant of a file that the test does not import does not load', async () => {
  const file = join(scratch(), 'other.ts')
  writeFileSync(file, 'export const limit = 1')
  const mutant = { name: 'unused', edits: [{ file, find: '1', replace: '2' }] }
  const detection = setUp().runner.detect(mutant, { storedSeed: 5, firstSeed: 10, seedsMax: 3 })
  await expect(detection).rejects.toThrow(/does not load: .* does not import .*other\.ts/)
})
