// Makes an edit as a client would: WATCH, the reads of its checks, and its writes between MULTI and EXEC. If another
// client writes the key in between, it begins again, so a change of another element is no conflict.

import { HttpError } from '../../http/answer.ts'
import { ReplyError, type ReplyValue } from '../../protocol/resp-replies.ts'
import type { RequestArgument } from '../../protocol/resp-requests.ts'
import type { Connect } from './connection.ts'
import type { Plan } from './edits.ts'

/** There are fewer replies than requests if the connection closes. */
type Ask = (requests: readonly (readonly RequestArgument[])[]) => Promise<readonly ReplyValue[]>

const attemptsMax = 20
const timeoutMs = 30_000

export async function runEdit(plan: Plan, database: number, connect: Connect): Promise<void> {
  let replies: ReplyValue[] = []
  let isOpen = true
  let wake = (): void => {}
  const connection = connect({
    onReply: (reply) => {
      replies.push(reply)
      wake()
    },
    onClose: () => {
      isOpen = false
      wake()
    }
  })
  const ask: Ask = async (requests) => {
    replies = []
    for (const request of requests) connection.send(request)
    while (isOpen && replies.length < requests.length) await new Promise<void>((resolve) => (wake = resolve))
    return replies
  }
  const timer = setTimeout(() => connection.close(), timeoutMs)
  try {
    if (database !== 0) throwError(await ask([['SELECT', database]]))
    for (let attempt = 0; attempt < attemptsMax; attempt++) if (await commits(plan, ask)) return
    throw new HttpError(409, 'Other clients write this key all the time. Nothing was saved; use the command line.')
  } finally {
    clearTimeout(timer)
    connection.close()
  }
}

async function commits({ watched, checks, writes }: Plan, ask: Ask): Promise<boolean> {
  const found = await ask([['WATCH', ...watched], ...checks.map(({ read }) => read), ['MULTI']])
  for (const [i, reply] of found.entries()) {
    const check = checks[i - 1]
    if (check?.isOptional === true && reply instanceof ReplyError && reply.code === 'NOPERM') continue
    throwError([reply])
    if (check?.holds(reply) === false) throw new HttpError(409, `${check.fault} Nothing was saved.`)
  }
  if (found.length < checks.length + 2) throw new HttpError(503, 'The server gave no reply. Nothing was saved.')
  const replies = await ask([...writes, ['EXEC']])
  throwError(replies)
  const results = replies[writes.length]
  if (results === undefined)
    throw new HttpError(503, 'The server gave no reply, so the change may or may not be saved. Reload the key.')
  if (Array.isArray(results)) throwError(results)
  return results !== null
}

function throwError(replies: readonly ReplyValue[]): void {
  const error = replies.find((reply) => reply instanceof ReplyError)
  if (error !== undefined) throw new HttpError(error.code === 'NOPERM' ? 403 : 409, `${error.code} ${error.message}`)
}
