// The replies of released servers that decide about retries. They are spelt out here, so that a reworded text fails.
import { expect, test } from 'vitest'
import {
  deniesCommand,
  handoverText,
  isSlotRefusal,
  lacksCommand,
  noLeaderTexts,
  readOnlyText,
  redirectIn,
  unownedSlotText,
  wasNotExecuted,
  wasScriptNotExecuted
} from '../../../../server/base/protocol/not-executed.ts'
import { ReplyError } from '../../../../server/base/protocol/resp-replies.ts'

const partsOf = (text: string): [code: string, message: string] => {
  const { code, message } = new ReplyError(text)
  return [code, message]
}

const readOnly = "READONLY You can't write against a read only replica. The leader is [::1]:7000."
/** The refusals after which a script is sent again. */
const ofSlots = [
  'TRYAGAIN Slots are being handed over to another shard. Send the request again.',
  'CLUSTERDOWN Hash slot not served'
]
const ofLeaders = [
  'the leader is not known',
  'no leader has taken the write; try again',
  'no leader is known',
  'The cluster has no leader at the moment. Try again.',
  'There has been no leader for 2 s. Try again.',
  'The leader has not answered for 2 s.',
  'The leader has changed. Try again.',
  'The leader changed while the request ran. Send it again.',
  'A table of this member is damaged, and the leader has not replaced it within 10 s. Ask another member.'
].map((text) => `CLUSTERDOWN ${text}`)

test('this server sends the texts that released clients and routers compare', () => {
  expect([`TRYAGAIN ${handoverText}`, `CLUSTERDOWN ${unownedSlotText}`]).toEqual(ofSlots)
  expect(Object.values(noLeaderTexts).map((text) => `CLUSTERDOWN ${text}`)).toEqual(ofLeaders)
  expect(readOnlyText('[::1]:7000')).toBe(readOnly)
})

test('the refusals of released shards allow a retry, also of a script', () => {
  for (const text of ['MOVED 1 a:7000', ...ofSlots, ...ofLeaders]) {
    const [code, message] = partsOf(text)
    expect([wasNotExecuted(code), wasScriptNotExecuted(code, message)], text).toEqual([true, true])
    expect(isSlotRefusal(code, message), text).toBe(!ofLeaders.includes(text))
    expect(wasScriptNotExecuted(code, `${message} script: f, on @user_script:1.`), text).toBe(false)
  }
})

test.each(['CLUSTERDOWN Nobody leads just now, ask again.', 'REDIRECT a:7000', readOnly])(
  '%s allows a retry by its code',
  (text) => expect(wasNotExecuted(partsOf(text)[0])).toBe(true)
)

test.each(['TIMEOUT', 'OUTCOME_UNKNOWN', 'EXECUTED'])('%s never allows a retry, whatever its text', (code) => {
  const byText = [wasScriptNotExecuted, isSlotRefusal, lacksCommand, deniesCommand]
  const messages = [...ofSlots, ...ofLeaders, 'MOVED 1 a:7000', 'ERR unknown command', 'ERR syntax error']
  expect(wasNotExecuted(code)).toBe(false)
  for (const [, message] of messages.map(partsOf)) expect(byText.filter((holds) => holds(code, message))).toEqual([])
})

test('a redirect names its address', () => {
  expect(redirectIn(...partsOf('MOVED 0 [::1]:7000'))).toEqual({ slot: 0, address: '[::1]:7000' })
  expect(redirectIn(...partsOf('REDIRECT 10.0.0.1:7000'))).toEqual({ slot: undefined, address: '10.0.0.1:7000' })
  expect(redirectIn(...partsOf('ERR 1 a:7000'))).toBeUndefined()
})

test.each([
  ["ERR unknown command 'VARVE.ONCE', with args beginning with: ", lacksCommand],
  ["NOPERM this user has no permissions to run the 'entries' command", deniesCommand],
  ['NOPERM this user has no permissions to access one of the keys used as arguments', undefined],
  ["ERR no index is called 'unknown command' or 'syntax error'", undefined]
])('%s is told from other errors', (text, expected) => {
  const holding = [lacksCommand, deniesCommand].filter((holds) => holds(...partsOf(text)))
  expect(holding).toEqual(expected === undefined ? [] : [expected])
})
