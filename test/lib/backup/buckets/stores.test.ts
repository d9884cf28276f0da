// The stores behind a bucket: their contract, their faults, and encryption.
import { readdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import native from '#native'
import { requestUrl } from '../../../../lib/backup/buckets/aws/s3-client.ts'
import { partSizeFor } from '../../../../lib/backup/buckets/aws/s3-store.ts'
import type { Bucket } from '../../../../lib/backup/buckets/bucket.ts'
import { decrypt, encrypt } from '../../../../lib/backup/buckets/encryption.ts'
import { Disk } from '../../../../lib/disk/fs.ts'
import { checkBucketOptions, parseLocation } from '../../../../lib/options/bucket.ts'
import { realEnvironment } from '../../../../lib/options/options.ts'
import { parseKey } from '../../../../lib/options/values.ts'
import {
  bucketAt,
  bucketContract,
  encryptionKey,
  largeBytes,
  namesIn,
  noise
} from '../../../support/buckets/contract.ts'
import { errorReply, type Fault, type MockS3, startMockS3 } from '../../../support/buckets/mock-s3.ts'
import { type HeldTime, holdTime } from '../../../support/buckets/time.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { isWindows, skipUnless } from '../../../support/skip.ts'
import { failureOf } from '../../support/databases.ts'

const value = Buffer.from('the value of an object')
const large = noise(largeBytes)
let s3: MockS3
let bucket: Bucket
let time: HeldTime

beforeEach(async () => {
  time = holdTime()
  s3 = await startMockS3()
  atEnd(s3.close)
  s3.pageSize = 2
  bucket = bucketAt(s3.url, s3.options)
})

/** Gives the next requests these faults, one each. */
function failNext(...faults: Fault[]): void {
  s3.fault = () => faults.shift()
}

/** Resolves when a request arrives, which is never answered. */
const hangNext = (): Promise<void> =>
  new Promise((resolve) => {
    s3.fault = () => {
      s3.fault = undefined
      resolve()
      return 'hang'
    }
  })

describe('s3://', () => bucketContract(() => s3))
describe('file://', () => bucketContract(() => ({ url: pathToFileURL(scratch()).href })))

test('only one call creates an object on a drive that reports the same inode for all files', async () => {
  const { stat } = Disk.prototype
  const spy = vi.spyOn(Disk.prototype, 'stat').mockImplementation(async function (this: Disk, path) {
    return { ...(await stat.call(this, path)), inode: 0 }
  })
  atEnd(() => spy.mockRestore())
  const folder = bucketAt(pathToFileURL(scratch()).href)
  expect([await folder.create('o', value), await folder.create('o', value)]).toEqual([true, false])
})

describe('a request', () => {
  test('is repeated after faults that may pass, with growing pauses', async () => {
    failNext(503, 'down', errorReply(409, 'ConditionalRequestConflict'), errorReply(400, 'RequestTimeout'))
    expect(await bucket.create('o', value)).toBe(true)
    expect(time.pauses.map((ms) => Math.ceil(Math.log2(ms / 200) + 1))).toEqual([1, 2, 3, 4])
    failNext('cut-reply', { status: 429 }, { status: 502, body: '<html>' })
    expect(await bucket.get('o')).toEqual(value)
  })

  test.each<[Fault, number, RegExp]>([
    [503, 5, /^GET s3:\/\/bucket\/o failed: http:\S+ answered 503 SlowDown: Refused\.$/],
    ['down', 5, /cannot be reached/],
    [errorReply(403, 'AccessDenied'), 1, /permissions/],
    [errorReply(404, 'NoSuchBucket'), 1, /Create the bucket/],
    [{ status: 404, body: 'Not found' }, 1, /check the endpoint/],
    [{ status: 307, headers: { location: '/elsewhere' } }, 1, /Check the region/],
    [{ status: 200, body: '<html>Sign in</html>' }, 5, /not a reply of S3/]
  ])('that always meets %j is never taken for a missing or stored object', async (fault, requests, message) => {
    s3.fault = fault
    await expect(bucket.get('o')).rejects.toThrow(message)
    expect(s3.requests).toHaveLength(requests)
    for (const call of [() => namesIn(bucket), () => bucket.put('o', value), () => bucket.create('o', value)]) {
      expect((await failureOf(call)).code).toBe('VARVE_BUCKET')
    }
  })

  test('without an answer times out, or ends with its signal', async () => {
    const timedOut = failureOf(() => bucket.get('o', { attempts: 1 }))
    await hangNext()
    time.advance(30_000)
    expect((await timedOut).message).toContain('no answer within 30000 ms')
    const controller = new AbortController()
    const aborted = failureOf(() => bucket.get('o', { signal: controller.signal }))
    await hangNext()
    controller.abort()
    expect((await aborted).code).toBe('VARVE_ABORTED')
  })

  test('follows the region and the clock of the server, and remembers them', async () => {
    Object.assign(s3, { region: 'eu-west-3', skewMs: -86_400_000 })
    await bucket.put('o', value, { attempts: 1 })
    await bucket.put('o', value)
    expect(s3.requests).toHaveLength(3)
    s3.region = 'ap-south-1'
    failNext({ ...errorReply(301, 'PermanentRedirect'), headers: { 'x-amz-bucket-region': s3.region } })
    expect(await bucket.get('o')).toEqual(value)
    expect(s3.requests).toHaveLength(5)
  })

  test.each([
    [{}, 'https://b.s3.eu-west-1.amazonaws.com/k%20%2B%25/o'],
    [{ bucket: 'a.b' }, 'https://s3.eu-west-1.amazonaws.com/a.b/k%20%2B%25/o'],
    [{ region: 'cn-north-1' }, 'https://b.s3.cn-north-1.amazonaws.com.cn/k%20%2B%25/o'],
    [{ endpoint: new URL('https://example.com/s3/') }, 'https://example.com/s3/b/k%20%2B%25/o'],
    [{ endpoint: new URL('https://example.com'), forcePathStyle: false }, 'https://b.example.com/k%20%2B%25/o']
  ])('for %j would have the URL %s', (address, url) => {
    expect(requestUrl({ bucket: 'b', region: 'eu-west-1', ...address }, 'k +%/o').href).toBe(url)
  })
})

describe('a conditional write', () => {
  test.each([{}, { encryptionKey }])('whose reply is lost finds out whether it has won: %j', async (options) => {
    const mine = bucketAt(s3.url, { ...s3.options, ...options })
    failNext('lost-reply')
    expect(await mine.create('o', value)).toBe(true)
    failNext('lost-reply')
    expect(await mine.create('o', Buffer.from('other'))).toBe(false)
  })

  test('is required of a store, unless the user opts out', async () => {
    s3.ignoresConditions = true
    await expect(bucket.checkConditionalWrites()).rejects.toMatchObject({ code: 'VARVE_UNSUPPORTED' })
    s3.fault = ({ headers }) => (headers['if-none-match'] ? errorReply(501, 'NotImplemented') : undefined)
    await expect(bucket.checkConditionalWrites()).rejects.toThrow('requireConditionalWrites')
    const lenient = bucketAt(s3.url, { ...s3.options, requireConditionalWrites: false })
    await lenient.checkConditionalWrites()
    expect([await lenient.create('o', value), await lenient.create('o', value)]).toEqual([true, false])
  })
})

describe('a list', () => {
  const truncated = (more: string) => ({
    status: 200,
    body: `<ListBucketResult><IsTruncated>true</IsTruncated>${more}</ListBucketResult>`
  })
  const emptyPage = truncated(`<NextContinuationToken>${btoa('a')}</NextContinuationToken>`)

  test('continues after an empty page, and skips the markers of folders', async () => {
    for (const key of ['f/', 'f/1', 'f/2', 'f/3']) s3.objects.set(key, { bytes: value })
    failNext(emptyPage, undefined, 'cut-reply')
    expect(await namesIn(bucket, 'f')).toEqual(['1', '2', '3'])
  })

  test.each([truncated(''), emptyPage])('that cannot be continued is an error: $body', async (fault) => {
    s3.fault = fault
    await expect(namesIn(bucket)).rejects.toMatchObject({ code: 'VARVE_BUCKET' })
  })
})

describe('a large object', () => {
  test('survives a failed part, an error with the status 200, and a lost completion', async () => {
    failNext(undefined, undefined, 503, undefined, errorReply(200, 'InternalError'), 'lost-reply')
    await bucket.put('o', large)
    expect(s3.objects.get('o')?.bytes.equals(large)).toBe(true)
    expect(s3.requests.map(({ method }) => method).join(' ')).toBe('POST PUT PUT PUT POST POST POST GET')
  })

  test('is stored although the reply to its completion is unreadable', async () => {
    failNext(undefined, undefined, undefined, 'other-reply')
    await bucket.put('o', large)
    expect(s3.objects.get('o')?.bytes.equals(large)).toBe(true)
    expect(s3.requests.map(({ method }) => method).join(' ')).toBe('POST PUT PUT POST GET')
  })

  test('is completed again if S3 aborts its reply', async () => {
    failNext(undefined, undefined, undefined, { status: 200, body: '<?xml version="1.0" encoding="UTF-8"?>\n ' })
    await bucket.put('o', large)
    expect(s3.objects.get('o')?.bytes.equals(large)).toBe(true)
  })

  test('fails with the cause if an unreadable reply has not completed it', async () => {
    await bucket.put('o', value)
    failNext(undefined, undefined, undefined, { status: 200, body: '<html>Welcome</html>' })
    await expect(bucket.put('o', large)).rejects.toThrow('with 200, but not as S3 does')
  })

  test('whose upload the server has dropped is not confused with an older one', async () => {
    await bucket.put('o', value)
    failNext(undefined, undefined, undefined, 'down', errorReply(404, 'NoSuchUpload'))
    await expect(bucket.put('o', large)).rejects.toThrow('dropped the upload')
  })

  test('is read from its source part by part, and leaves no parts when it is aborted', async () => {
    const controller = new AbortController()
    let megabytes = 0
    function* endless() {
      for (; ; megabytes++) yield large.subarray(0, 1 << 20)
    }
    s3.fault = ({ method }) => void (method === 'PUT' && controller.abort())
    const { code } = await failureOf(() => bucket.upload('o', 2 ** 30, endless(), { signal: controller.signal }))
    expect([code, megabytes, s3.uploads.size, s3.objects.size]).toEqual(['VARVE_ABORTED', 8, 0, 0])
    expect(2 ** 40 / partSizeFor(2 ** 40)).toBeLessThanOrEqual(10_000)
  })

  test('that is replaced during its download is an error', async () => {
    s3.fault = () => void s3.objects.set('o', { bytes: large, etag: `"${s3.requests.length}"` })
    await expect(bucket.get('o')).rejects.toThrow('replaced or removed')
  })
})

describe('a directory', () => {
  test.runIf(skipUnless('file URLs in memory', !isWindows, 'the memory file system has no drives'))(
    'has a whole object or none after a failure and a power cut at each step',
    async () => {
      for (let atCall = 1, created = 0; created < 3; atCall++) {
        const fs = native.memoryFileSystem()
        const inMemory = bucketAt('file:///a/b', {}, () => ({ ...realEnvironment(), fs }))
        native.memoryFaults(fs, { atCall, forever: true })
        const outcome = await inMemory.create('log/1', value).catch((error) => error.code)
        native.memoryFaults(fs, { atCall: 0 })
        native.memoryCrash(fs, atCall)
        const allowed = [
          [true, value],
          ['VARVE_BUCKET', value],
          ['VARVE_BUCKET', undefined]
        ]
        expect(allowed).toContainEqual([outcome, await inMemory.get('log/1')])
        inMemory.close()
        if (outcome === true) created++
      }
    }
  )

  test('lists many files, and loses abandoned uploads and empty folders', async () => {
    const path = scratch()
    const opened = () => bucketAt(pathToFileURL(path).href)
    await opened().put('f/o', value)
    for (const digit of '01') writeFileSync(join(path, '.uploads', digit.repeat(24)), '')
    utimesSync(join(path, '.uploads', '0'.repeat(24)), 1, 1)
    await opened().put('f/o', value)
    await opened().delete('f/o')
    expect(readdirSync(path, { recursive: true })).toEqual(['.uploads', join('.uploads', '1'.repeat(24))])
    const names = Array.from({ length: 300 }, (_, i) => String(1000 + i))
    for (const name of names) writeFileSync(join(path, name), '')
    expect(await namesIn(opened())).toEqual(names)
  })
})

describe('encryption', () => {
  const key = parseKey(encryptionKey)
  const seal = async (bytes: Buffer) => Buffer.concat(await Array.fromAsync(encrypt(key, noise(32), 'f/o', [bytes])))
  const codeOf = async (stored: Buffer, name = 'f/o') =>
    (await failureOf(() => Array.fromAsync(decrypt(key, name, 'url', [stored])))).code

  test('keeps its format', async () => {
    expect((await seal(value)).toString('base64')).toBe(
      'dmFydmVuYzFm6UvU74osO4hM+lnKNCsuWOL8zvp+MGE2fx1XpOdFWk8MTbgQusCj9oB0/XQzrU8Szjpe+hQmTeMp7Jgr0mU7IuttJmTmJKdImkcuVFDVzqlkjeDxOM9NmHg='
    )
  })

  test('detects each changed byte, cuts, additions, swapped segments and another name', async () => {
    const short = await seal(value)
    const long = await seal(noise(3 << 16))
    const [first, second, third] = [0, 1, 2].map((i) => long.subarray(60 + i * 65_552).subarray(0, 65_552))
    const damaged = [
      ...[...short.keys()].flatMap((at) => [
        short.subarray(0, at),
        short.map((byte, i) => (i === at ? byte ^ 1 : byte))
      ]),
      ...[
        [first, second],
        [second, first, third],
        [first, second, third, third]
      ].map((segments) => Buffer.concat([long.subarray(0, 60), ...(segments as Buffer[])]))
    ]
    for (const bytes of damaged) expect(await codeOf(Buffer.from(bytes))).toBe('VARVE_CORRUPTION')
    expect(await codeOf(short, 'g/o')).toBe('VARVE_CORRUPTION')
  })

  test('hides the content, and tells a wrong, a missing and an unexpected key apart', async () => {
    const keyed = (text: string) => bucketAt(s3.url, { ...s3.options, encryptionKey: text })
    await keyed(encryptionKey).put('secret', value)
    const stored = s3.objects.get('secret')?.bytes
    await keyed(encryptionKey).put('secret', value)
    expect(stored?.includes(value)).toBe(false)
    expect(s3.objects.get('secret')?.bytes).not.toEqual(stored)
    await bucket.put('plain', value)
    await expect(bucket.get('secret')).rejects.toThrow('s3://bucket/secret is encrypted. Give')
    await expect(keyed('00'.repeat(32)).get('secret')).rejects.toThrow('with another key')
    await expect(keyed(encryptionKey).get('plain')).rejects.toThrow('without a key for the bucket')
    expect(await keyed(`\ufeff${key.toString('base64')}\r\n`).get('secret')).toEqual(value)
  })
})

test('URLs are taken as people type them', () => {
  expect(parseLocation(' S3://b/p%20/q//\n')).toEqual({
    kind: 's3',
    url: 's3://b/p%20/q',
    bucket: 'b',
    prefix: 'p%20/q/'
  })
  expect(parseLocation('s3://b/')).toMatchObject({ url: 's3://b', prefix: '' })
})

test.each<[string, object]>([
  ...['https://hush', 's3:/b', 's3://', 's3://id:hush@b', 's3://b?key=hush', 's3://b/../c', 's3://b//c', 'file://'].map(
    (url): [string, object] => [url, {}]
  ),
  ['s3://b', { endpoint: 'hush:9000' }],
  ['s3://b', { endpoint: 'https://id:hush@example.com' }],
  ['s3://b', { encryptionKey: 'hush' }],
  ['s3://b', { encryptionKey: '' }],
  ['s3://b', { credentials: { secretAccessKey: 'hush' } }],
  ['s3://b', { credentials: { accessKeyId: 'a', secretAccessKey: 'b', sessionToken: 'hush\nhush' } }],
  ['s3://b', { region: 'eu west' }],
  ['s3://b', { requestTimeoutMs: 0 }],
  ['s3://b', { requireConditionalWrites: 'false' }]
])('%s with %j is refused without repeating a value', async (url, options) => {
  const { code, message } = await failureOf(() => checkBucketOptions(url, options))
  expect([code, message.includes('hush')]).toEqual(['VARVE_INVALID_ARGUMENT', false])
})
