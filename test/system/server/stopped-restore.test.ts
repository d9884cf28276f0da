// A server that is stopped while its restore waits for the bucket.
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { archiveVariables, encryptionKey } from '../../server/support/archive.ts'
import { type MockRequest, startMockS3 } from '../../support/buckets/mock-s3.ts'
import { scratch } from '../../support/directory.ts'
import { spawnServer, startServerProcess, talk } from '../../support/varve.ts'

const isDownload = ({ method, key }: MockRequest) => method === 'GET' && key.endsWith('.sst')

test('SIGTERM ends the wait, and the next start continues with the tables that have arrived', async () => {
  await using s3 = await startMockS3()
  const path = scratch()
  {
    await using db = await open(path)
    for (const key of 'abc') await db.put(key, key).then(() => db.flush())
  }
  await (await open(path, { archive: { url: `${s3.url}/orders`, ...s3.options, encryptionKey } })).close()
  const missing = [...s3.objects.keys()].findLast((key) => key.endsWith('.sst'))
  s3.fault = (request) => (isDownload(request) && request.key === missing ? 503 : undefined)
  const args = ['--port', '0', '--data-dir', scratch()]
  const env = archiveVariables(s3)
  const first = spawnServer(args, { env: { ...process.env, ...env } })
  await expect.poll(() => first.output).toContain('waits up to five minutes for the bucket')
  first.signal('SIGTERM')
  expect(await first.exited).toEqual([0, null])

  s3.fault = undefined
  s3.requests.length = 0
  const second = await startServerProcess(args, env)
  expect(s3.requests.filter(isDownload).map(({ key }) => key)).toEqual([missing])
  expect(await talk(second.port, 'GET a\nGET b\nGET c\n')).toMatch(/a.*b.*c/s)
})
