import { expect, test } from 'vitest'
import type { CacheMiss, Entry } from '../../../../lib/base/source.ts'
import { WholeStrings } from '../../../../server/core/store/whole-strings.ts'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

test('a long string that was joined is never returned for a later state of its key', async () => {
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  const [strings, key] = [new WholeStrings(), Buffer.from('bits')]
  const read = (): Entry => {
    const source = store.reads.latest()
    return strings.of(source, key, source.get(0, key, true) as Entry)
  }
  await ask('SETBIT bits 8000000 1')
  const snapshot = store.reads.snapshot()
  try {
    strings.of(snapshot, key, snapshot.get(0, key, true) as Entry)
  } catch (miss) {
    await (miss as CacheMiss).fetch()
  } finally {
    snapshot.close()
  }
  expect(read().value.at(-1)).toBe(0b1000_0000)
  await ask('SETBIT bits 8000001 1')
  expect(read).toThrow('a string has changed')
})
