// The test suite of the IPFS datastores, on datastore-level over varve/level.
import { LevelDatastore } from 'datastore-level'
import { interfaceDatastoreTests } from 'interface-datastore-tests'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { scratch } from '../../support/directory.ts'
import { expect as suiteExpect } from './support/aegir-chai.mjs'

let passed = 0
// The suite uses the globals of Mocha.
const it = (name: string, run: () => Promise<void>): void =>
  test(name, async () => {
    await run.call({ timeout: () => {} })
    passed++
  })
Object.assign(globalThis, { describe, it, before: beforeAll, after: afterAll, beforeEach, afterEach })

interfaceDatastoreTests({
  async setup() {
    // datastore-level declares the class of the package `level`, but uses only the interface of abstract-level.
    const store = new LevelDatastore(new VarveLevel(scratch(), { valueEncoding: 'view' }) as never)
    await store.open()
    return store
  },
  teardown: (store) => store.close()
})

test('all 42 tests of the suite have passed', () => {
  expect(passed).toBe(42)
})

test('an assertion in the style of the suite can fail', () => {
  expect(() => (suiteExpect(false).to.be as unknown as { true(): void }).true()).toThrow('expected false to be true')
})
