// What only a server writes, in the copy of a space; and toArray of the client's iterators.
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { serve } from '../../../server/start/index.ts'

test('the copy of a space has its bitmaps, and the client reads it into arrays', async () => {
  await using source = await open({ temporary: true })
  await using target = await open({ temporary: true })
  await using from = await serve({ db: source })
  await using to = await serve({ db: target })
  const [writer, reader] = [await from.client(), await to.client({ valueEncoding: 'json' })]
  for (const offset of [3, 8e6]) await writer.call(['SETBIT', 'bits', offset, 1])
  await writer.call(['PEXPIREAT', 'bits', 4e12])
  await writer.put('user:ada', '{"age":36}')
  await writer.list('jobs').pushMany(['1', '2'])
  expect(await target.load(source)).toBe(3)
  expect([await reader.call(['BITCOUNT', 'bits']), await reader.call(['PEXPIRETIME', 'bits'])]).toEqual([2, 4e12])
  const users = { prefix: 'user:' }
  expect(await reader.iterator(users).toArray()).toEqual([['user:ada', { age: 36 }]])
  expect([await reader.keys(users).toArray(), await reader.values(users).toArray()]).toEqual([
    ['user:ada'],
    [{ age: 36 }]
  ])
  expect(await reader.list('jobs')[Symbol.asyncIterator]().toArray()).toEqual([1, 2])
})
