// The patches of the mutants fit the sources. test/long/ has the tests that hunt for the mutants.
import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { mixedMutants, readMixedSources } from '../../../lib/support/mixed/mutants.ts'
import { readTurnSources, turnMutants } from '../../core/execute/support/mutants.ts'
import { mutants, mutate, readSources } from './support/mutants.ts'
import { productionMutants, readProductionSources } from './support/production-mutants.ts'
import { shardMutants } from './support/shard-mutants.ts'

test.each([
  ['the core', mutants, readSources],
  ['production code', productionMutants, readProductionSources],
  ['moves', shardMutants, readProductionSources],
  ['the library', mixedMutants, readMixedSources],
  ['turns', turnMutants, readTurnSources]
])('every patch of %s fits its source', (_, all, read) => {
  const sources = read()
  for (const mutant of all) expect(mutate(sources, mutant)).not.toEqual(sources)
})

test.each([
  ['the mixed model', readMixedSources, 'test/lib/support/mixed/mutants.ts'],
  ['the test of turns', readTurnSources, 'test/server/core/execute/support/mutants.ts']
])('the sources of %s include all that they import', (_, read, listOfMutants) => {
  const sources = read()
  // A run does not load it.
  sources.delete(listOfMutants)
  const imported = [...sources].flatMap(([path, text]) =>
    [...text.matchAll(/^import (?!type )[^']*'(\.[^']+)'/gm)].map(([, name = '']) => posix.join(path, '..', name))
  )
  expect(imported.filter((path) => !sources.has(path))).toEqual([])
})

test('a mutant whose patch does not fit the source is an error', () => {
  const sources = readSources()
  const edits = [{ file: 'server/cluster/raft/log.ts', find: 'nothing reads like this', replace: '' }]
  expect(() => mutate(sources, { name: 'stale', edits })).toThrow(/finds 0 times/)
  const twice = [{ file: 'server/cluster/raft/log.ts', find: 'return', replace: '' }]
  expect(() => mutate(sources, { name: 'vague', edits: twice })).toThrow(/must find 1 times/)
})
