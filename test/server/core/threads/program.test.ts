// The program of an I/O thread.
import { expect, test } from 'vitest'
import { IoThreads } from '../../../../server/base/net/threads/io-threads.ts'
import { needsReactor, skipUnless } from '../../../support/skip.ts'
import { withThreads } from './support/threaded.ts'

test.runIf(skipUnless(...needsReactor))(
  'a thread does not serve a process that runs another version than the installed one',
  async () => {
    const fault = Promise.withResolvers<unknown>()
    const options = { countMax: 1, leasing: undefined, tls: () => undefined, hasClosed: () => false }
    const threads = await withThreads(
      1,
      async () => new IoThreads({ ...options, version: '0.0.1', onFault: fault.resolve })
    )
    threads.begin()
    expect(String(await fault.promise)).toMatch(/No further one is started.*runs varve 0\.0\.1, but .* Restart it/)
    expect(threads.counts.started).toBe(0)
  }
)
