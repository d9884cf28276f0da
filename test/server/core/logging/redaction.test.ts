// No key or value reaches the log through an error, in whichever form the library shows it.
import assert from 'node:assert'
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { shownKey } from '../../../../lib/bytes/explained.ts'
import { damaged } from '../../../../lib/collections/structures/head.ts'
import { open } from '../../../../lib/index.ts'
import { ifGone } from '../../../../server/cluster/shards/controller/layout.ts'
import { logTo } from '../../../../server/core/logging/log.ts'
import { withoutData } from '../../../../server/core/logging/redaction.ts'

/** The lines for an error, as the field `err`, as a cause, and as a text. */
function logged(error: unknown): string {
  const lines: string[] = []
  const log = logTo('info', { write: (line) => lines.push(line) })
  for (const err of [error, new Error('outer', { cause: error }), new AggregateError([error])])
    log.error({ err }, 'fault')
  log.warn({ obstacle: (error as Error).message }, 'a move does not advance')
  return lines.join('')
}

async function errorOf(call: () => unknown): Promise<Error> {
  try {
    await call()
  } catch (error) {
    return error as Error
  }
  throw new Error('The call has not failed.')
}

const mark = '987654'
const markInAnyForm = /987654|39 38 37 36 35 34/
const keys = ['', "it's ", `'" `, '\'"` ', '\\', '\n\0', "index '", 'é'.repeat(150)].map((start) => `${start}${mark}`)

test.each(keys)('the errors of the library lose the key %j', async (key) => {
  await using db = await open({ temporary: true, valueEncoding: 'json' })
  const filled = async (name: string, value: unknown) => {
    const space = db.space(name, { valueEncoding: 'json' })
    for (const each of [key, `${key}2`]) await space.put(each, value as never)
    return space
  }
  await db.put(key, `${key} is no JSON`, { valueEncoding: 'utf8' })
  await db.hash(`${key}h`).set('a', 1)
  const unique = async (name: string, field: unknown) => {
    const space = await filled(name, { field })
    return [
      await errorOf(() => space.index('i', 'field', { unique: true }).ready),
      await errorOf(() => space.put(`${key}3`, { field }))
    ]
  }
  const vector = { vector: { dimensions: 2, metric: 'l2' } } as const
  const errors = [
    damaged(Buffer.from(key), 'a page is missing'),
    await errorOf(() => db.get(key)),
    await errorOf(() => db.get(`${key}h`)),
    await errorOf(() => db.list(`${key}h`).push(1)),
    await errorOf(() => db.increment(key)),
    await errorOf(async () => (await filled('vectors', { field: key })).index('i', 'field', vector).ready),
    ...(await unique('texts', key)),
    ...(await unique('numbers', Number(mark))),
    await errorOf(() => JSON.parse(`{"a":"${mark}","b":x}`)),
    await errorOf(() => assert.strictEqual(key, ''))
  ]
  for (const error of errors) {
    expect(error.message).toMatch(markInAnyForm)
    expect(logged(error)).not.toMatch(markInAnyForm)
  }
})

test('a binary key is hidden in each of its forms', () => {
  for (let first = 0; first < 256; first++)
    for (const rest of [[], [255, 0], [192, 1, 2, 3, 4, 5, 6, 7], [64, 97, 0, 0]]) {
      const key = Buffer.of(first, ...rest)
      // These have one byte, and tell nothing.
      if (!/^(null|undefined)$/.test(shownKey(key)))
        expect(withoutData(damaged(key, 'x').message)).toMatch(/^The collection at the key <hidden> is damaged/)
    }
})

test('names, paths and commands stay', async () => {
  for (const text of [
    "The index 'byUser' of the space 'users' has failed. Run `varve repair`.",
    'The table\'s filter is damaged on member "2". Replay stops before entry 17. Run "varve repair".',
    ifGone('/varve/', 'c1'),
    'Compact and defragment etcd, then run "etcdctl alarm disarm".',
    'Retrieve the object with "aws s3api restore-object".',
    'Member 2 is called "b", and not "c". "b" was removed from the cluster.',
    'The index "byUser" of database 0 is unique. The map of the shards has an invalid field "epoch".',
    'This is a copy of the shard "first".',
    (await errorOf(() => readFileSync('/no/such/file'))).message
  ])
    expect(withoutData(text)).toBe(text)
})
