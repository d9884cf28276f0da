// The metamorphic test runs one random program with many sets of options. Table and memtable sizes, the cache,
// durability, the order of background work, reopenings and crashes must not change any answer, and all answers must
// equal those of the model.
import { expect, test } from 'vitest'
import { compare, type Difference, explain, hashOf, shrink } from '../../lib/support/metamorphic/compare.ts'
import { generate } from '../../lib/support/metamorphic/generator.ts'
import { type Mistake, Model } from '../../lib/support/metamorphic/model.ts'
import { optionSets } from '../../lib/support/metamorphic/options.ts'
import type { Operation } from '../../lib/support/metamorphic/program.ts'
import { Tally } from '../../lib/support/tally.ts'
import { campaign, isInstrumented, isLong, meetsRareEvents, progress, report, seedOf } from '../../support/campaign.ts'

const size = campaign('metamorphic', {
  short: { programs: 2, operations: 5_600 },
  long: { programs: 50, operations: 5_600 },
  instrumented: { programs: 1, operations: 400 }
})
const spaces = 3
const shrinkMs = isLong ? 120_000 : 20_000

test('every set of options gives the history of the model', async () => {
  const seed = seedOf('metamorphic')
  expect(optionSets.length).toBeGreaterThanOrEqual(16)
  const tally = new Tally()
  const kinds: Record<string, number> = {}
  let executions = 0
  let programs = 0
  // Some programs hardly move a table, so further ones run until the rare events have happened.
  const lacksEvents = (): boolean => !isInstrumented && (tally.moves < 10 || tally.levelsMost < 3)
  for (; programs < size.programs || (lacksEvents() && programs < size.programs + 8); programs++) {
    progress(`metamorphic: program ${programs + 1} of ${size.programs}`)
    const programSeed = (seed + programs) % 2 ** 32
    const program = generate(programSeed, { operations: size.operations, spaces, optionSets: optionSets.length })
    const model = new Model()
    const expected = model.history(program)
    for (const [name, count] of Object.entries(model.counts)) kinds[name] = (kinds[name] ?? 0) + count
    for (const { do: kind } of program) kinds[kind] = (kinds[kind] ?? 0) + 1
    const histories = new Set([hashOf(expected)])
    for (let optionSet = 0; optionSet < optionSets.length; optionSet++) {
      const { hash, difference } = await compare(program, expected, optionSet, tally)
      if (difference !== undefined) {
        const small = await shrink(difference, undefined, performance.now() + shrinkMs)
        expect.fail(explain(programSeed, small, difference))
      }
      histories.add(hash)
      executions += program.length
    }
    expect([...histories]).toEqual([hashOf(expected)])
  }
  const figures = { programs, optionSets: optionSets.length, executions, ...tally }
  console.log(`metamorphic: ${JSON.stringify(figures)}\n${JSON.stringify(kinds)}`)
  report('metamorphic', { ...figures, kinds })
  if (isInstrumented) return
  expect(executions).toBeGreaterThanOrEqual(isLong ? 5_000_000 : 200_000)
  if (!meetsRareEvents) return
  expect(tally.flushes).toBeGreaterThanOrEqual(200)
  expect(tally.compactions).toBeGreaterThanOrEqual(100)
  expect(tally.collections).toBeGreaterThanOrEqual(100)
  expect(tally.moves).toBeGreaterThanOrEqual(10)
  expect(tally.levelsMost).toBeGreaterThanOrEqual(3)
  for (const name of ['conflicts', 'conditionsHeld']) expect(kinds[name]).toBeGreaterThanOrEqual(50)
  expect(tally.reopens).toBeGreaterThan(0)
  expect(tally.crashes).toBeGreaterThan(0)
})

test('a reverse iterator goes on when a large value and the next block both need the disk', async () => {
  const program = generate(1221407894, { operations: 5_600, spaces, optionSets: optionSets.length }).slice(0, 2_100)
  const cold = optionSets.findIndex(({ name }) => name === 'tiny and cold, stepped at random')
  expect((await compare(program, new Model().history(program), cold)).difference).toBeUndefined()
})

// A model with a deliberate mistake must be detected, by a program that is short enough to be read.
const mistakes: readonly Mistake[] = ['range-end', 'expiry', 'snapshot', 'phantom', 'sequence', 'seek']
test.each(mistakes)('detects a wrong model: %s', async (mistake) => {
  let seed = seedOf('metamorphic mistakes')
  let difference: Difference | undefined
  // About one program in twenty does not reach the situation that reveals the mistake.
  for (let i = 0; difference === undefined && i < 10; i++) {
    seed = (seed + 1) % 2 ** 32
    const program = generate(seed, { operations: 3_000, spaces, optionSets: optionSets.length })
    difference = (await compare(program, new Model(mistake).history(program), 0)).difference
  }
  if (difference === undefined) return expect.fail('The model’s mistake was not noticed.')
  const small = await shrink(difference, mistake, Number.POSITIVE_INFINITY)
  console.log(explain(seed, small, difference))
  expect(small.program.length).toBeLessThan(20)
  const again = await compare(small.program, new Model(mistake).history(small.program), 0)
  expect(again.difference?.index).toBe(small.program.length - 1)
  const right = await compare(small.program, new Model().history(small.program), 0)
  expect(right.difference).toBeUndefined()
})

test('a program can be written as text and read back', () => {
  const program = generate(1, { operations: 500, spaces, optionSets: optionSets.length })
  const copy = program.map((operation) => JSON.parse(JSON.stringify(operation)) as Operation)
  expect(copy).toEqual(program)
  expect(generate(1, { operations: 500, spaces, optionSets: optionSets.length })).toEqual(program)
})
