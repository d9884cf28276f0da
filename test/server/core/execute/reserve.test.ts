// The scripts and transactions that go on with a full disk, and above maxmemory.
import { expect, test, vi } from 'vitest'
import { scratch } from '../../../support/directory.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'
import { eventually, longPrefix } from '../scripts/support.ts'

async function start(isFull: boolean) {
  const path = scratch()
  const roomy = await databaseStore(path)
  const first = await served({ store: roomy })
  await (await connectTo(first.address))('RPUSH l a b c d e f g h i j k')
  await first.stop(0)
  await roomy.close()
  const store = await databaseStore(path, isFull ? { diskReserveBytes: 2 ** 52 } : {})
  if (isFull) await expect.poll(() => store.database.health, eventually).toBe('stopped')
  return { store, ask: await connectTo((await served({ store, dataBytesMax: isFull ? 0 : 1 })).address) }
}

const script =
  (prefix: string) =>
  (ask: Ask, ...lines: string[]): Promise<string> =>
    ask('EVAL', prefix + lines.map((line) => `redis.call('${line.replaceAll(' ', "','")}')`).join(' '), 0)

async function transaction(ask: Ask, ...lines: string[]): Promise<string> {
  for (const line of ['MULTI', ...lines]) await ask(line)
  return ask('EXEC')
}

const forms = [script(''), script(longPrefix), transaction]

test.each([
  ['on a full disk', true, /^-MISCONF/],
  ['above maxmemory', false, /^-(OOM|EXECABORT)/]
])('%s, the first write decides', async (_, isFull, refusal) => {
  const { ask } = await start(isFull)
  for (const run of forms) {
    for (const first of ['LPOP l', 'RPOPLPUSH l moved'])
      expect(await run(ask, 'GET n', first, 'INCR n')).toMatch(/^[^-]/)
    for (const first of ['SET k v', 'DEL missing']) expect(await run(ask, first, 'INCR n', 'LPOP l')).toMatch(refusal)
  }
  expect(await ask('INCR n')).toMatch(refusal)
  expect([await ask('GET n'), await ask('LLEN l'), await ask('LLEN moved')]).toEqual(['$1 6', ':5', ':3'])
})

test('when their part of the reserve is used up, only deletes and the cleanup of a queue go on', async () => {
  const { ask, store } = await start(true)
  vi.spyOn(store.database, 'reserveRoomBytes', 'get').mockReturnValue(0)
  for (const run of forms) {
    expect(await run(ask, 'LPOP l', 'INCR n')).toMatch(/^-MISCONF/)
    expect(await run(ask, 'LPOP l', 'XADD q:events * event cleaned count 1')).toMatch(/^[^-]/)
  }
  expect(await ask('EVAL', "redis.call('lpop', 'l') for i = 1, 2100 do redis.call('set', i, i) end", 0)).toMatch(
    /^-MISCONF/
  )
  expect(await ask('LLEN l')).toBe(':8')
})
