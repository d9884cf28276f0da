// Makes an edit as a client would: WATCH, the reads of its checks, and its writes between MULTI and EXEC. If another
// client writes the key in between, it begins again, so a change of another element is no conflict.

import { ReplyError } from '../../../base/protocol/resp-replies.ts'
import { HttpError } from '../../answer.ts'
import { type Ask, throwError } from './conversation.ts'
import type { Plan } from './edits.ts'

const attemptsMax = 20

export async function runEdit(plan: Plan, ask: Ask): Promise<void> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) if (await commits(plan, ask)) return
  throw new HttpError(409, 'Other clients write this key all the time. Nothing was saved; use the command line.')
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
    throw new HttpError(
      503,
      'The server gave no reply, but the change may have been saved. Check the key before you repeat it.'
    )
  if (Array.isArray(results)) throwError(results)
  return results !== null
}
