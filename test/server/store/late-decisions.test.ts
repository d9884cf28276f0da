// Tests the order of writes that arrive while decisions wait for their entries.
import { expect, test } from 'vitest'
import { DecisionQueue, type QueuedDatabase } from '../../../server/store/queue.ts'
import { writeDecision } from '../../../server/store/write-forms.ts'

test('a full batch does not overtake the decisions for which it has waited', async () => {
  const written: string[] = []
  const database: QueuedDatabase = {
    batch: async () => void written.push('batch'),
    putPlaced: async () => {},
    decide: async (_, decide) => {
      const { result } = decide(await Promise.resolve([]), 0)
      written.push('decision')
      return result
    }
  }
  const queue = new DecisionQueue(database, { atEnd: (call) => call() })
  const del = { type: 'del', key: Buffer.from('key') } as const
  await Promise.all([queue.decide(writeDecision([del]), false), queue.write(Array(1_000).fill(del), false)])
  expect(written).toEqual(['decision', 'batch'])
})
