// Tests a long run on a leader that is replaced and elected again before the run stores its writes.
import { expect, test, vi } from 'vitest'
import { seedOf } from '../../../../support/campaign.ts'
import { atEnd } from '../../../../support/cleanup.ts'
import { callerOver, replyTo } from '../../../support/caller.ts'
import { Members } from '../../support/members.ts'

test('a long run stores nothing in a later term, whose writes it has not seen', async () => {
  const members = await Members.start(3, seedOf('long run'))
  atEnd(() => members.close())
  const lead = (id: number) =>
    members.until(() => {
      members.leader?.store?.transferLeader(id)
      return members.leader?.id === id
    })
  await lead(1)
  const store = members.store(1)
  const [key, value] = [Buffer.from('key'), Buffer.from('later')]
  await store.write([{ type: 'put', key, value: key }])
  const decide = store.decide.bind(store)
  vi.spyOn(store, 'decide').mockImplementation(async (decision) => {
    const isCommit = decision.lock !== undefined && decision.bytes !== undefined
    if (isCommit) {
      await lead(2)
      await members.store(2).write([{ type: 'put', key, value }])
      await lead(1)
    }
    return decide(decision)
  })
  const missing = Array.from({ length: 5_000 }, (_, i) => `missing ${i}`)
  expect(await replyTo(callerOver(store), ['DEL', ...missing, key])).toMatchObject({ code: 'NO_LEADER' })
  expect(await store.getMany([key])).toEqual([value])
})
