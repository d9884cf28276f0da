// The tests of the guarantees that every store gives (server/core/store/store.ts).
import { afterEach, beforeEach, describe } from 'vitest'
import { testDecisions } from './store-contract/decisions.ts'
import { testExpiry } from './store-contract/expiry.ts'
import { testModel } from './store-contract/model.ts'
import { testRanges } from './store-contract/ranges.ts'
import { testReads } from './store-contract/reads.ts'
import { type Opened, Subject } from './store-contract/subject.ts'
import { testWrites } from './store-contract/writes.ts'

export interface Contract {
  /** Opens an empty store; `close` removes it. */
  readonly open: () => Promise<Opened>
  /** Whether `pin` returns snapshots that do not change. */
  readonly pins: boolean
}

export function storeContract(name: string, { open, pins }: Contract): void {
  describe(`${name} keeps what a store promises`, () => {
    const subject = new Subject(open)
    beforeEach(() => subject.open())
    afterEach(() => subject.close())

    describe('reads', () => testReads(subject))
    describe('writes', () => testWrites(subject))
    describe('ranges', () => testRanges(subject, pins))
    describe('decisions', () => testDecisions(subject))
    describe('expiry', () => testExpiry(subject))
    testModel(subject)
  })
}
