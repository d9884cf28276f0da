// What every store must do, with and without encryption.
import { createCipheriv } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { type Bucket, openBucket } from '../../../lib/backup/buckets/bucket.ts'
import type { BucketOptions } from '../../../lib/options/bucket.ts'
import { atEnd } from '../cleanup.ts'

export const encryptionKey = '5a'.repeat(32)
/** An object of this size has two parts in S3. */
export const largeBytes = (8 << 20) + 12_345

/** Bytes that do not repeat, and are the same in each run. */
export const noise = (size: number): Buffer =>
  createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(size))

/** Opens a bucket until the end of the test. */
export function bucketAt(...args: Parameters<typeof openBucket>): Bucket {
  const bucket = openBucket(...args)
  atEnd(() => bucket.close())
  return bucket
}

export const namesIn = async (bucket: Bucket, folder = '', after?: string): Promise<string[]> =>
  (await Array.fromAsync(bucket.list(folder, { after }))).map(({ name }) => name)

const one = Buffer.from('1')
let prefixes = 0

export function bucketContract(place: () => { url: string; options?: BucketOptions }): void {
  describe.each([
    ['plain', {}],
    ['encrypted', { encryptionKey }]
  ])('%s', (_, more) => {
    const fresh = (): Bucket => {
      const { url, options } = place()
      return bucketAt(`${url}/a b+ü&'(=)/${prefixes++}/`, { ...options, ...more })
    }
    objectTests(fresh)
    folderTests(fresh)
  })
}

function objectTests(fresh: () => Bucket): void {
  test('objects of all sizes are stored, replaced and deleted', async () => {
    const bucket = fresh()
    for (const size of [0, 1, 65_536, 65_537, largeBytes]) {
      const bytes = noise(size)
      await bucket.upload('f/o', size, [bytes.subarray(0, 7), bytes.subarray(7)])
      expect((await bucket.get('f/o'))?.equals(bytes), `${size} bytes`).toBe(true)
      expect(await Array.fromAsync(bucket.list('f'))).toMatchObject([
        { name: 'o', bytes: size, modifiedMs: expect.any(Number) }
      ])
    }
    await bucket.delete('f/o')
    await bucket.delete('f/o')
    expect(await bucket.get('f/o')).toBeUndefined()
    await expect(Array.fromAsync(bucket.download('f/o'))).rejects.toMatchObject({ code: 'VARVE_NOT_FOUND' })
  })

  // SeaweedFS may take a second for each competitor.
  test('one of three competing creations succeeds', async () => {
    const bucket = fresh()
    await bucket.checkConditionalWrites()
    const results = await Promise.all(Array.from({ length: 3 }, (_, i) => bucket.create('f/g/o', Buffer.of(i))))
    expect(results.filter(Boolean)).toHaveLength(1)
    const winner = Buffer.of(results.indexOf(true))
    expect(await bucket.get('f/g/o')).toEqual(winner)
    expect(await bucket.create('f/g/o', winner)).toBe(false)
  })

  test('an upload whose source fails at its end leaves the old object', async () => {
    const bucket = fresh()
    await bucket.put('o', one)
    function* failing() {
      yield noise(100_000)
      throw new Error('unreadable')
    }
    await expect(bucket.upload('o', 100_000, failing())).rejects.toThrow('unreadable')
    expect([await bucket.get('o'), await namesIn(bucket)]).toEqual([one, ['o']])
  })

  test('a signal and closing abort calls', async () => {
    const bucket = fresh()
    const controller = new AbortController()
    const putting = bucket.put('o', one, { signal: controller.signal })
    controller.abort()
    await expect(putting).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
    expect(await namesIn(bucket)).toEqual([])
    const creating = bucket.put('o', one)
    bucket.close()
    await expect(creating).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
    await expect(bucket.get('o')).rejects.toMatchObject({ code: 'VARVE_ABORTED' })
  })
}

function folderTests(fresh: () => Bucket): void {
  test('lists have the direct children in order', async () => {
    const bucket = fresh()
    expect([await namesIn(bucket, 'log'), await bucket.folders('')]).toEqual([[], []])
    const names = ['log/3', 'log/1', 'log/5', 'log/4', 'log/deep/1', 'log2/1', 'log3/1', 'top']
    await Promise.all(names.map((name) => bucket.put(name, one)))
    expect(await namesIn(bucket, 'log')).toEqual(['1', '3', '4', '5'])
    expect(await namesIn(bucket, 'log', '1')).toEqual(['3', '4', '5'])
    expect(await namesIn(bucket.at('log'), '', '2')).toEqual(['3', '4', '5'])
    expect([await namesIn(bucket), await bucket.folders('')]).toEqual([['top'], ['log', 'log2', 'log3']])
    expect(await Array.fromAsync(bucket.list('log', { startsWith: '3' }))).toMatchObject([{ name: '3' }])
    expect(await Array.fromAsync(bucket.list('log', { startsWith: '2' }))).toEqual([])
    expect(await bucket.folders('', { startsWith: 'log' })).toEqual(['log', 'log2', 'log3'])
    expect(await bucket.folders('', { startsWith: 'log2' })).toEqual(['log2'])
    expect(await bucket.at('log').at('deep').get('1')).toEqual(one)
  })
}
