// What a change of rights does to transactions and subscriptions that began before it, and what PUBSUB shows.
import { expect, test } from 'vitest'
import { connectTo } from '../../support/ask.ts'
import { served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

async function start(rules: string) {
  const server = await served({ users: await usersWith('ada', rules) })
  const [admin, ada] = [await connectTo(server.address), await connectTo(server.address)]
  await Promise.all([admin('AUTH secret'), ada('AUTH ada ada')])
  return { admin, ada }
}

test.each([
  ['FLUSHALL', '-@write'],
  ['CONFIG SET slowlog-max-len 7', '-@admin'],
  ['PUBLISH news late', 'resetchannels'],
  ['GET other', 'resetkeys ~a']
])('EXEC runs nothing if %s was queued before the rules %s', async (queued, rules) => {
  const { admin, ada } = await start('allkeys allchannels +@all')
  await admin('SET a 1')
  for (const request of ['MULTI', queued, 'SET a 2']) await ada(request)
  await admin(`ACL SETUSER ada ${rules}`)
  expect(await ada('EXEC')).toMatch(/^-NOPERM /)
  expect(await admin('GET a')).toBe('$1 1')
})

test.each([
  ['SUBSCRIBE news:a', 'ACL SETUSER ada resetchannels'],
  ['PSUBSCRIBE news:*', 'ACL SETUSER ada resetchannels &news:a'],
  ['SSUBSCRIBE news:a', 'ACL SETUSER ada off'],
  ['SUBSCRIBE news:a', 'ACL DELUSER ada']
])('a connection with %s is closed by %s', async (subscription, change) => {
  const { admin, ada } = await start('&news:*')
  await ada(subscription)
  await admin(change)
  expect([await admin('PUBLISH news:a late'), await admin('SPUBLISH news:a late')]).toEqual([':0', ':0'])
  await expect(ada.next()).rejects.toThrow('the connection ended')
})

test('a subscription that is still granted survives a change of rights', async () => {
  const { admin, ada } = await start('&news:*')
  await ada('SUBSCRIBE news:a')
  await admin('ACL SETUSER ada resetchannels &news:a')
  expect(await admin('PUBLISH news:a late')).toBe(':1')
})

test('a login as another user ends the subscriptions that this user may not have', async () => {
  const { admin: client } = await start('&news:*')
  for (const request of ['HELLO 3', 'SUBSCRIBE news:a', 'SUBSCRIBE private']) await client(request)
  expect([await client('AUTH ada ada'), await client.next()].sort()).toEqual([
    '+OK',
    '>3 $11 unsubscribe $7 private :1'
  ])
})

test('PUBSUB shows only granted channels', async () => {
  const { admin, ada } = await start('&news:*')
  for (const word of ['SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE']) {
    await admin(`${word} news:a`)
    await admin(`${word} private`)
  }
  for (const kind of ['', 'SHARD']) {
    expect(await ada(`PUBSUB ${kind}CHANNELS`)).toBe('*1 $6 news:a')
    expect(await ada(`PUBSUB ${kind}NUMSUB news:a private`)).toBe('*4 $6 news:a :1 $7 private :0')
  }
  expect(await ada('PUBSUB NUMPAT')).toBe(':1')
})
