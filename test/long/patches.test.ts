// The patches and the stored seeds of the mutants are complete and fit the sources. test/long/ runs the mutants.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { mutate } from '../../support/mutants/patches.ts'
import { storedSeeds, suites } from '../../support/mutants/suites.ts'

describe.each(Object.entries(suites))('%s mutants', (suite, { mutants }) => {
  test('every patch fits its source', () => {
    const unchanged = mutants.filter((one) =>
      [...mutate(one)].every(([path, text]) => text === readFileSync(path, 'utf8'))
    )
    expect(unchanged).toEqual([])
  })

  test('test/support/mutants/seeds.json has one seed for each', () => {
    expect(Object.keys(storedSeeds[suite] ?? {}).sort()).toEqual(mutants.map(({ name }) => name).sort())
  })
})

test('a mutant whose patch does not fit the source is an error', () => {
  const edits = [{ file: 'server/cluster/raft/log.ts', find: 'nothing reads like this', replace: '' }]
  expect(() => mutate({ name: 'stale', edits })).toThrow(/finds 0 times/)
  const twice = [{ file: 'server/cluster/raft/log.ts', find: 'return', replace: '' }]
  expect(() => mutate({ name: 'vague', edits: twice })).toThrow(/must find 1 times/)
})
