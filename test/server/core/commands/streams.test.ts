// The commands of streams where a comparison with Redis sees nothing: grants, long replies and long runs.
import { expect, test } from 'vitest'
import { Users } from '../../../../server/core/auth/users.ts'
import { connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'
import { rules } from '../auth/support/records.ts'

useCheapHashes()

test('reading needs a grant for each stream, and reading as a group also one to write', async () => {
  const store = await databaseStore()
  const users = await Users.open({ records: store.records })
  await users.seed('default', Buffer.from('secret'))
  expect(await users.change('ada', rules('on >ada +@stream %R~r* %W~w* ~b*'))).toBeUndefined()
  const ask = await connectTo((await served({ store, users })).address)
  await ask('AUTH ada ada')
  const allowed = [
    'XADD w * f v',
    'XGROUP CREATE b g $ MKSTREAM',
    'XREAD STREAMS r b 0 0',
    'XREADGROUP GROUP g n STREAMS b >'
  ]
  for (const line of allowed) expect(await ask(line), line).not.toMatch(/^-/)
  const refused = ['XADD r * f v', 'XREAD STREAMS r w 0 0', 'XREADGROUP GROUP STREAMS c STREAMS r >', 'XINFO STREAM w']
  for (const line of [...refused, 'XREADGROUP GROUP g c STREAMS w >']) expect(await ask(line), line).toMatch(/^-NOPERM/)
})

test.each([2, 3])('nested replies of more than 1 MiB are complete in RESP%i', async (version) => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  await ask(`HELLO ${version}`)
  const [count, value] = [1_200, 'v'.repeat(1_000)]
  await ask.peer.ask(Array.from({ length: count }, (_, i) => requestOf('XADD', 's', `${i + 1}`, 'f', value)))
  await ask('XGROUP CREATE s g 0')
  const lines = ['XREADGROUP GROUP g c STREAMS s >', 'XREAD STREAMS s s 0 0', 'XINFO STREAM s FULL COUNT 0', 'XLEN s']
  const replies = await ask.peer.ask(lines.map((line) => requestOf(...line.split(' '))))
  expect(replies.map((reply) => reply.split(value).length - 1)).toEqual([count, 2 * count, count, 0])
  // The last id is also the stream's, the group's, and pending in the group and its consumer.
  expect(replies[2]?.split(`\n${count}-0\r`).length).toBe(6)
  expect(replies[3]).toBe(`:${count}\r\n`)
})

test.each(['XTRIM s MAXLEN 2', 'XDEL s 1 2 3 4 5'])(
  'the lag falls to 0 after %s has removed unread entries',
  async (removal) => {
    const ask = await connectTo((await served({ store: await databaseStore() })).address)
    const read = 'XREADGROUP GROUP g c COUNT 1 STREAMS s >'
    const lags: number[] = []
    for (let id = 1; id <= 7; id++) await ask(`XADD s ${id} f v`)
    for (const line of [
      'XGROUP CREATE s g 0',
      read,
      removal,
      read,
      read,
      'XGROUP SETID s g $ ENTRIESREAD 99',
      'XADD s 8 f v'
    ]) {
      await ask(line)
      lags.push(Number(/lag\s+:(\S+)/.exec(await ask('XINFO GROUPS s'))?.[1]))
    }
    expect(lags).toEqual([7, 6, 2, 1, 0, 0, 1])
  }
)

test('XACK and XDEL take many rising ids in parts, but change nothing if the last one is invalid', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  const ids = Array.from({ length: 2_200 }, (_, i) => i + 1)
  await ask.peer.ask(ids.map((id) => requestOf('XADD', 's', `${id}`, 'f', 'v')))
  for (const line of ['XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >']) await ask(line)
  // The id 2049 ends one part and begins the next.
  const given = [...ids.slice(1, 2_049), ...ids.slice(2_048)]
  for (const command of ['XACK s g', 'XDEL s']) {
    expect(await ask(command, ...given, 'x')).toMatch(/^-ERR Invalid stream ID/)
    expect(await ask(command, ...given)).toBe(':2199')
  }
  expect([await ask('XLEN s'), await ask('XPENDING s g')]).toEqual([':1', '*4 :1 $3 1-0 $3 1-0 *1 *2 $1 c $1 1'])
})
