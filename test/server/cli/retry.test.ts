// Tests which errors the retry loop of the command line outlasts.
import { expect, test } from 'vitest'
import { ReplyError } from '../../../server/base/protocol/resp-replies.ts'
import { retry, temporaryExit } from '../../../server/tooling/connection/retry.ts'
import { replyError } from '../../../server/tooling/connection/wire.ts'
import { exit, exitCodes } from '../../../server/tooling/terminal/exit.ts'

const endless = { timeoutMs: Number.POSITIVE_INFINITY, pauseMs: 0 }
const reply = (word: string): Error => replyError(new ReplyError(`${word} reason`))

/** Fails with each of the errors, and then resolves to true. */
const failing =
  (...errors: Error[]) =>
  async (): Promise<boolean> => {
    if (errors.length > 0) throw errors.shift()
    return true
  }

test.each([
  ['MOVED', reply('MOVED'), true, true],
  ['CLUSTERDOWN', reply('CLUSTERDOWN'), true, true],
  ['BUSY', reply('BUSY'), false, true],
  ['TIMEOUT', reply('TIMEOUT'), false, true],
  ['a lost connection', exit(exitCodes.connection, 'lost'), false, true],
  ['ERR', reply('ERR'), false, false]
])('after %s, work is repeated only if that is safe', async (_, error, anyWork, idempotentWork) => {
  const isRepeated = (isIdempotent: boolean) => retry({ ...endless, isIdempotent }, failing(error)).catch(() => false)
  expect([await isRepeated(false), await isRepeated(true)]).toEqual([anyWork, idempotentWork])
})

test('a reason is reported when it changes', async () => {
  const reasons: string[] = []
  await retry(
    { ...endless, onWait: (reason) => reasons.push(reason) },
    failing(...[...'aab'].map((text) => temporaryExit(text)))
  )
  expect(reasons).toEqual(['a', 'b'])
})

test('an outer loop does not wait again for what an inner one has given up', async () => {
  const attempt = failing(temporaryExit('no leader'))
  await expect(retry(endless, () => retry({ timeoutMs: 0, pauseMs: 0 }, attempt))).rejects.toThrow('no leader')
})
