// The patches of the mutants fit the sources.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { mutate } from '../support/mutants/patches.ts'
import { suites } from '../support/mutants/suites.ts'

describe.each(Object.entries(suites))('%s mutants', (_, { mutants }) => {
  test('every patch fits its source', () => {
    const unchanged = mutants.filter((one) =>
      [...mutate(one)].every(([path, text]) => text === readFileSync(path, 'utf8'))
    )
    expect(unchanged).toEqual([])
  })
})

test('a mutant whose patch does not fit the source is an error', () => {
  const edits = [{ file: 'server/cluster/raft/log.ts', find: 'nothing reads like this', replace: '' }]
  expect(() => mutate({ name: 'stale', edits })).toThrow(/finds 0 times/)
  const twice = [{ file: 'server/cluster/raft/log.ts', find: 'return', replace: '' }]
  expect(() => mutate({ name: 'vague', edits: twice })).toThrow(/must find 1 times/)
})
