// The microseconds of TIME, by which queues such as RSMQ order their messages.
import { expect, test } from 'vitest'
import { connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, FakeClock, served } from '../../support/served.ts'

const startMicros = 1_000_000_000

/** The last two items of the reply, as microseconds after the start of the clock. */
function microsOf(reply: string): number {
  const [seconds, , micros] = reply.trim().split(/\s+/).slice(-3)
  return 1e6 * Number(seconds) + Number(micros) - startMicros
}

async function start() {
  const clock = new FakeClock()
  const { address } = await served({ store: await databaseStore(), clock })
  return { clock, ask: await connectTo(address), other: await connectTo(address) }
}

test('TIME rises within a millisecond, across connections, transactions and scripts', async () => {
  const { ask, other } = await start()
  const replies = [await ask('TIME'), await other('TIME')]
  for (const line of ['MULTI', 'SET k v', 'TIME']) await ask(line)
  replies.push(await ask('EXEC'), await other('EVAL', "return redis.call('time')", 0), await ask('TIME'))
  const times = replies.map(microsOf)
  expect(times[0]).toBe(0)
  expect(times).toEqual([...new Set(times)].sort((a, b) => a - b))
})

test('TIME stays in the millisecond of the date, also if the date is set back', async () => {
  const { clock, ask } = await start()
  const replies = await ask.peer.ask(Array.from({ length: 1_002 }, () => requestOf('TIME')))
  expect(replies.slice(-4).map(microsOf)).toEqual([998, 999, 999, 999])
  for (const offMs of [1, -5]) {
    clock.offMs = offMs
    expect([await ask('TIME'), await ask('TIME')].map(microsOf)).toEqual([1_000 * offMs, 1_000 * offMs + 1])
  }
})
