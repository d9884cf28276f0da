// The order of calls through refusals, with shards whose replies the test chooses.
import { setImmediate as turn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { keysOf, withSubcommands } from '../../../server/base/protocol/description.ts'
import { handoverText } from '../../../server/base/protocol/not-executed.ts'
import { ReplyError } from '../../../server/base/protocol/resp-replies.ts'
import { errorOfReply } from '../../../server/client/errors.ts'
import type { RoutedRequest } from '../../../server/client/group.ts'
import { settingsOf } from '../../../server/client/options.ts'
import type { Directory } from '../../../server/client/shards/directory.ts'
import { firstKeyOf } from '../../../server/client/shards/keys.ts'
import { mergedPage } from '../../../server/client/shards/merged-page.ts'
import { SlotQueues } from '../../../server/client/shards/slot-queues.ts'
import { commands } from '../../../server/core/commands/table.ts'

function scripted() {
  const sent: { line: string; answer: (reply: string) => void }[] = []
  const groupOf = (name: string) => ({
    send: ({ args }: RoutedRequest) =>
      new Promise((resolve, reject) => {
        const answer = (reply: string) =>
          reply === 'OK' ? resolve(reply) : reject(errorOfReply(new ReplyError(reply)))
        sent.push({ line: `${name}: ${args.join(' ')}`, answer })
      })
  })
  let [owner, order] = [groupOf('a'), 0]
  const directory = { ownerOf: () => owner, changed: async () => {} }
  const queues = new SlotQueues(settingsOf({ queueBytesMax: 30 }), directory as unknown as Directory)
  return {
    move: () => (owner = groupOf('b')),
    call(line: string, options = {}) {
      const request = { args: line.split(' '), bytes: Buffer.from(line), isRead: line.startsWith('GET'), options }
      const rest = { needsLeader: false, key: undefined, order: ++order, startMs: performance.now() }
      return queues.submit({ ...request, ...rest }).catch((error) => error.code)
    },
    /** Returns the requests that are unanswered afterwards. */
    async answer(...replies: string[]) {
      for (const reply of replies) sent.shift()?.answer(reply)
      await turn()
      return sent.map(({ line }) => line)
    }
  }
}

test('the calls of a slot follow it in their order, and other slots do not wait', async () => {
  const { call, answer, move } = scripted()
  const calls = [call('SET b 1'), call('SET b 2')]
  move()
  calls.push(call('SET b 3'), call('SET a 1'))
  expect(await answer('TRYAGAIN later')).toEqual(['a: SET b 2', 'b: SET a 1'])
  expect(await answer('MOVED 3300 b:1', 'OK')).toEqual(['b: SET b 1', 'b: SET b 2', 'b: SET b 3'])
  await answer('OK', 'OK', 'OK')
  expect(await Promise.all(calls)).toEqual(['OK', 'OK', 'OK', 'OK'])
})

test('a read that overtakes a refused write is repeated, and a write makes it reject', async () => {
  const { call, answer } = scripted()
  const calls = [call('SET b 1'), call('GET b')]
  expect(await answer('TRYAGAIN later', 'OK')).toEqual(['a: SET b 1', 'a: GET b'])
  calls.push(call('SET b 2'))
  expect(await answer('TRYAGAIN later', 'TRYAGAIN later', 'OK')).toEqual(['a: GET b'])
  await answer('OK')
  expect(await Promise.all(calls)).toEqual(['REFUSED', 'OK', 'OK'])
})

test.each(['TRYAGAIN later', 'MOVED to another list'])('a script that returns %s is not repeated', async (text) => {
  const { call, answer } = scripted()
  const outcome = call('eval x 1 b')
  for (const refusal of [`TRYAGAIN ${handoverText}`, 'MOVED 3300 b:1', 'CLUSTERDOWN Hash slot not served'])
    expect(await answer(refusal)).toEqual(['a: eval x 1 b'])
  expect(await answer(text)).toEqual([])
  expect(await outcome).toBe(errorOfReply(new ReplyError(text)).code)
})

test('held calls keep their limits', async () => {
  const { call, answer, move } = scripted()
  void call('SET b 1')
  move()
  const held = [
    call('SET b 2', { timeoutMs: 1 }),
    call('SET b 3', { signal: AbortSignal.abort() }),
    call(`SET b ${'x'.repeat(20)}`)
  ]
  expect(await Promise.all(held)).toEqual(['TIMEOUT', 'ABORTED', 'BUSY'])
  expect(await answer('OK')).toEqual([])
})

test('pages count only if each slot is in exactly one of them', () => {
  const [a, b, c] = [Buffer.from('a'), Buffer.from('b'), Buffer.from('c')]
  const merged = (slots: string) =>
    mergedPage(
      ['PAGE', '', '', 'KEYS'],
      [
        [1, b, '0-9'],
        [0, a, c, slots]
      ]
    )
  expect(['10-16383', '11-16383', '9-16383', '9-16382'].map(merged)).toEqual([
    [1, a, b],
    undefined,
    undefined,
    undefined
  ])
})

test('the client finds the first key where the server does', () => {
  const lines = withSubcommands(commands).map((command) => {
    const args = command.name.startsWith('XREAD')
      ? `${command.name === 'XREAD' ? '' : 'GROUP g c '}STREAMS k 0`
      : '1 2 3 4 5 6'
    return { command, args: (command.name === 'APPLY' ? 'SYNC EPOCH 1 IF k 1' : args).split(' ') }
  })
  const wrong = lines.filter(({ command, args }) => {
    const [key] = keysOf(
      command,
      [...command.name.split(' ').slice(1), ...args].map((word) => Buffer.from(word))
    )
    return key !== undefined && String(key) !== firstKeyOf([...command.name.split(' '), ...args])
  })
  expect(wrong.map(({ command }) => command.name)).toEqual([])
})
