// Every index that can serve a query gives the result of a plain filter and sort.
import { expect, onTestFinished, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { sampleInCi } from '../../support/ci-size.ts'
import { modes, openAs } from '../support/modes.ts'
import {
  indexesWithNulls,
  NullModel,
  plainIndexes,
  type Reads,
  uniqueIndexes,
  uniqueWithNulls
} from '../support/null-model.ts'

const seed = seedOf('null model')
const rounds = campaign('null model', { short: 12, long: 400 })
const indexes = { ...plainIndexes, ...uniqueIndexes, ...indexesWithNulls, ...uniqueWithNulls }

async function filled(mode: (typeof modes)[number], offset: number) {
  const { db, owner } = await openAs(mode)
  const model = new NullModel(seed + offset, indexes)
  await model.write(db, 400)
  owner.withIndexes(indexes as never)
  for (const name of Object.keys(indexes)) await owner.index(name).ready
  await model.write(db, 400)
  return { db, owner, model }
}

test.each(sampleInCi(modes, 3))('in %s', async (mode) => {
  const { db, owner, model } = await filled(mode, modes.indexOf(mode))
  let round = 0
  await model.run(db, db as Reads, rounds, () => ++round % 8 === 0 && owner.flush())
  for (const name of Object.keys(indexes)) expect(await db.index(name).verify()).toMatchObject({ ok: true })
})

test('in a read-only database', { tags: 'long' }, async () => {
  const { db, model } = await filled('the owner', 3)
  const reader = await open(db.path, { readOnly: true, valueEncoding: 'json' })
  onTestFinished(() => reader.close())
  await model.run(db, reader as Reads, rounds, () => reader.refresh())
})

test('in transactions, with their own writes', async () => {
  const { db, model } = await filled('the owner', 4)
  for (let round = 0; round < rounds; round++) await db.transaction((tx) => model.run(tx, tx as Reads, 1))
})
