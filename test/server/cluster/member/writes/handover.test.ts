// Tests the writes of a leader during a handover.
import { expect, onTestFinished, test } from 'vitest'
import type { StoreError } from '../../../../../server/core/store/store.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { Members } from '../../support/members.ts'

async function start() {
  const members = await Members.start(3, seedOf('handover'))
  onTestFinished(() => members.close())
  const leader = await members.elected()
  const target = members.nodes.find(({ store }) => store !== leader)?.id as number
  const outcomes: Record<string, string> = {}
  const write = (key: string): void =>
    void leader.write([{ type: 'put', key: Buffer.from(key), value: Buffer.from('v') }]).then(
      () => (outcomes[key] = 'written'),
      ({ code }: StoreError) => (outcomes[key] = code)
    )
  const handOver = async (): Promise<object> => {
    write('before')
    leader.handover.begin(target)
    write('during')
    await members.until(() => Object.keys(outcomes).length === 2)
    return outcomes
  }
  return { members, target, handOver }
}

test('accepted writes are answered, and later ones are referred to the new leader', async () => {
  const { handOver } = await start()
  expect(await handOver()).toEqual({ before: 'written', during: 'NOT_LEADER' })
})

test('the leader executes the held writes if the other member does not take over', async () => {
  const { members, target, handOver } = await start()
  members.isolate(target)
  expect(await handOver()).toEqual({ before: 'written', during: 'written' })
})
