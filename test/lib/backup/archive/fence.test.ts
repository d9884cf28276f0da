// For how long a fence pauses the writer of an archive.
import { expect, test } from 'vitest'
import type { Chain } from '../../../../lib/backup/archive/log/chain.ts'
import type { Link } from '../../../../lib/backup/archive/log/log-object.ts'
import { FenceWait } from '../../../../lib/backup/archive/writer/fence.ts'
import { holdTime } from '../../../support/buckets/time.ts'

const chain = { bucket: { url: 's3://bucket' } } as Chain

test.each([-1e6, 1e6])('a running writer waits ten seconds for a fence whose date is off by %s ms', (createdMs) => {
  const [time, wait] = [holdTime(), new FenceWait(() => 0)]
  const holds: boolean[] = []
  for (const ms of [0, 9_999, 1]) {
    time.advance(ms)
    holds.push(wait.holds(chain, { kind: 'seal', number: 5, expiring: 5, createdMs } as Link, false))
  }
  expect(holds).toEqual([true, true, false])
})

test('a fence of 0.3.0 stops the writer until its restart', () => {
  const [wait, fence] = [new FenceWait(() => 10_000), { kind: 'seal', number: 5, createdMs: 0 } as Link]
  expect(() => wait.holds(chain, fence, false)).toThrow('Another database has taken over')
  expect([wait.holds(chain, fence, true), wait.holds(chain, fence, false)]).toEqual([false, false])
})
