// Sends requests for one call of the console, on a connection of its own that closes after a time limit.

import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../../base/protocol/resp-requests.ts'
import { HttpError } from '../../answer.ts'
import type { Connect } from './connection.ts'

/** There are fewer replies than requests if the connection closes. It does so after the beginning of a very long reply. */
export type Ask = (requests: readonly (readonly RequestArgument[])[]) => Promise<readonly ReplyValue[]>

const timeoutMs = 30_000

export async function converse<Result>(
  connect: Connect,
  database: number,
  work: (ask: Ask) => Promise<Result>
): Promise<Result> {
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
    return await work(ask)
  } finally {
    clearTimeout(timer)
    connection.close()
  }
}

export function throwError(replies: readonly ReplyValue[]): void {
  const error = replies.find((reply) => reply instanceof ReplyError)
  if (error !== undefined) throw new HttpError(error.code === 'NOPERM' ? 403 : 409, `${error.code} ${error.message}`)
}
