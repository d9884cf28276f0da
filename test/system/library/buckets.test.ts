// Buckets and backups on a real S3 server.
import { beforeAll, describe, expect, test } from 'vitest'
import { open, pruneBackups, restore, verifyBackup } from '../../../lib/index.ts'
import { bucketAt, bucketContract, encryptionKey, largeBytes, namesIn, noise } from '../../support/buckets/contract.ts'
import { seaweed, startSeaweed } from '../../support/buckets/seaweed.ts'
import type { S3Server } from '../../support/buckets/servers.ts'
import { scratch } from '../../support/directory.ts'

describe.runIf(seaweed.isThere())('SeaweedFS', () => {
  let s3: S3Server
  beforeAll(async () => {
    s3 = await startSeaweed()
    return s3.close
  })

  bucketContract(() => s3)

  test('refuses a wrong secret and a missing bucket', async () => {
    const credentials = { ...s3.options.credentials, secretAccessKey: 'wrong' }
    await expect(bucketAt(s3.url, { ...s3.options, credentials }).get('o')).rejects.toThrow('SignatureDoesNotMatch')
    await expect(namesIn(bucketAt('s3://missing/prefix', s3.options), 'log')).rejects.toThrow('NoSuchBucket')
  })

  test('lists more than one page', async () => {
    const bucket = bucketAt(`${s3.url}/many`, s3.options)
    const names = Array.from({ length: 1020 }, (_, i) => String(1000 + i))
    for (let i = 0; i < names.length; i += 10) {
      await Promise.all(names.slice(i, i + 10).map((name) => bucket.put(`log/${name}`, Buffer.alloc(0))))
    }
    expect(await namesIn(bucket, 'log', '1004')).toEqual(names.slice(5))
  })

  test('takes the backup of a shared database that is not the owner', async () => {
    const [path, copy] = [scratch(), scratch()]
    await using owner = await open(path, { shared: true })
    await using other = await open(path, { shared: true })
    await owner.put('a', '1')
    await other.backup(`${s3.url}/shared`, s3.options)
    await restore(`${s3.url}/shared`, copy, s3.options)
    await using restored = await open(copy)
    expect(await restored.get('a')).toBe('1')
  })

  test('keeps encrypted backups with large values and collections', async () => {
    const [url, options, value] = [`${s3.url}/backups`, { ...s3.options, encryptionKey }, noise(2 * largeBytes)]
    await using db = await open(scratch(), { valueEncoding: 'buffer' })
    await db.put('large', Buffer.from('not yet'))
    await db.backup(url, options)
    await db.put('large', value)
    await db.space('users').hash('ada').set('born', Buffer.from('1815'))
    await db.compact()
    await db.backup(url, options)
    expect(await pruneBackups(url, { ...options, keep: 1 })).toMatchObject({ removed: [1], tables: 1 })
    expect((await verifyBackup(url, options)).ok).toBe(true)
    const path = scratch()
    await restore(url, path, options)
    await using restored = await open(path, { valueEncoding: 'buffer' })
    expect((await restored.get('large'))?.equals(value)).toBe(true)
    expect(String(await restored.space('users').hash('ada').get('born'))).toBe('1815')
  })
})
