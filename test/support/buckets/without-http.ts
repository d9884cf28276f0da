// For tests with hundreds of requests whose subject is not the protocol: HTTP and signatures take most of their time.
import { vi } from 'vitest'
import { S3Client } from '../../../lib/backup/buckets/aws/s3-client.ts'
import { fieldOf } from '../../../lib/backup/buckets/aws/xml.ts'
import { bucketError } from '../../../lib/backup/buckets/store.ts'
import { atEnd } from '../cleanup.ts'
import type { MockS3 } from './mock-s3.ts'

/** Until the end of the test, all S3 clients of this thread call the mock directly. They repeat no request. */
export function withoutHttp(s3: MockS3): void {
  const spy = vi.spyOn(S3Client.prototype, 'request').mockImplementation(async (given, { signal }) => {
    const { method, key, query, headers = {}, body = [], read } = given
    signal.throwIfAborted()
    const request = { method, key, path: `/${key}`, query: new URLSearchParams(query), headers }
    const reply = await s3.answerDirectly(request, Buffer.concat(body))
    signal.throwIfAborted()
    const bytes = Buffer.from(reply.body ?? '')
    const code = reply.status < 300 ? undefined : fieldOf(bytes.toString(), 'Code')
    const result = read({ headers: {}, ...reply, body: [bytes] }, code, false)
    if (result === undefined) throw bucketError(`${method} ${key} failed: ${code}.`)
    return result
  })
  atEnd(() => spy.mockRestore())
}
