// The indexes of a server. Any member answers for its cluster, and for all shards.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { progressReporter } from '../../client/indexes/progress.ts'
import { explanationOf, foundPageOf, statusesOf, verificationOf } from '../../client/indexes/replies.ts'
import { clausesOf, createRequestOf } from '../../client/indexes/requests.ts'
import { type ClientFlags, targetOf, withTarget } from '../../tooling/connection/address.ts'
import { changeAtAnyMember } from '../../tooling/connection/leader.ts'
import { retry } from '../../tooling/connection/retry.ts'
import { isReplyError, type Target, type Wire } from '../../tooling/connection/wire.ts'
import { codeOf, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import type { IndexHost, KeyQuery } from './host.ts'

const pollMs = 100
/** Reads outlast an election or the handover of slots. */
const readPolicy = { timeoutMs: 20_000, pauseMs: pollMs }

export async function withServerHost<T>(flags: ClientFlags, use: (host: IndexHost) => Promise<T>): Promise<T> {
  const target = await targetOf(flags)
  return withTarget(target, (wire) => use(hostAt(wire, target)).catch(explain))
}

function explain(error: unknown): never {
  const word = isReplyError(error) ? error.word : codeOf(error)
  if (word === 'BADQUERY' || word === 'INVALID_ARGUMENT') throw exit(exitCodes.usage, messageOf(error))
  if (word === 'NOINDEX') throw exit(exitCodes.failed, messageOf(error))
  throw error
}

/** A read may pass over all entries, so it has no time limit. */
const readAt = (wire: Wire, ...args: RequestArgument[]): Promise<ReplyValue> =>
  retry(readPolicy, () => wire.wait(args, new AbortController().signal))

function hostAt(wire: Wire, target: Target): IndexHost {
  const change = <T>(work: (member: Wire) => Promise<T>): Promise<T> =>
    changeAtAnyMember(wire, target, (member) => work(member).catch(explain))
  const read = (...args: RequestArgument[]): Promise<ReplyValue> => readAt(wire, ...args)
  return {
    list: async () => statusesOf(await read('VARVE.INDEX', 'LIST')),
    create: (name, declaration, onProgress) =>
      change(async (member) => {
        await member.request(createRequestOf(name, declaration))
        const report = progressReporter(onProgress)
        for (; onProgress !== undefined; await sleep(pollMs)) {
          const [status] = statusesOf(await readAt(member, 'VARVE.INDEX', 'LIST', name))
          if (status?.state === 'ready' && status.error === null) return
          if (status?.state !== 'building') throw exit(exitCodes.failed, String(status?.error))
          report(status)
        }
      }),
    drop: async (name) => (await change((member) => member.call('VARVE.INDEX', 'DROP', name))) === 1,
    verify: async (name) => verificationOf(await read('VARVE.INDEX', 'VERIFY', name), (key) => key),
    async page(query, hasValues) {
      const reply = await read('VARVE.QUERY', ...wordsOf(query), ...(hasValues ? [] : ['KEYS']))
      return foundPageOf(reply, query.nearest !== undefined, hasValues)
    },
    count: async (query) => Number(await read('VARVE.COUNT', ...wordsOf(query))),
    explain: async (query) => explanationOf(await read('VARVE.EXPLAIN', ...wordsOf(query)))
  }
}

const wordsOf = (query: KeyQuery): RequestArgument[] => [
  ...clausesOf(query, 'buffer'),
  ...(query.limit === undefined ? [] : ['LIMIT', query.limit]),
  ...(query.cursor === undefined ? [] : ['CURSOR', query.cursor])
]
