// Transactions. Between MULTI and EXEC, requests are admitted and queued. EXEC makes one request of them, which executes
// them one after the other on the same workspace. So a transaction writes one batch, or none if it only reads.
//
// Commands that concern the connection or the server are served afterwards, by the member that has the client. PUBLISH
// runs with the others, because messages have to go out in the order of the commits.

import { assert, fillsHeap, heapCosts } from '../../../lib/internal/base.ts'
import { keysOf } from '../../base/protocol/description.ts'
import {
  arrayReply,
  emptyArray,
  errorReply,
  missing,
  missingArray,
  queued,
  type Reply,
  sizeOf
} from '../../base/protocol/reply.ts'
import { heldBytesMin, ownCopies, requestSetting } from '../../base/protocol/request.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { isRefusal } from '../auth/permission.ts'
import type { Caller, Transaction } from '../commands/base/caller.ts'
import { type AdmittedRequest, type Command, isPublication } from '../commands/base/command.ts'
import type { ReplyOrSteps, Steps } from '../commands/base/keyspace.ts'
import { resolve } from '../commands/base/resolved.ts'
import { recordDenial } from '../commands/connection/denials.ts'
import { receiversOf } from '../commands/pubsub/subscribe.ts'
import { busyText } from '../lua/scripts.ts'
import { endAll, isChanged, type Watched, watchesOf } from '../services/watched-keys.ts'
import { fenced } from '../store/signals.ts'
import { StoreError } from '../store/store.ts'
import { admit } from './admit.ts'
import { DatabaseView, execute, transactionBytesMax } from './database-view.ts'
import { dispatch, serve } from './dispatch.ts'
import { retrying } from './execution.ts'
import { removesOrMoves } from './reserve.ts'
import { earlyRefusal } from './slots.ts'

/** The approximate size of a request without its arguments. */
const requestBytes = 200
/** A transaction may have this many arguments, whatever memory other connections use. */
const argumentsMin = 2 ** 20

export const aborted = errorReply('Transaction discarded because of previous errors.', 'EXECABORT')
const abortedBy = (reason: string): Reply => errorReply(`Transaction discarded because of: ${reason}`, 'EXECABORT')

export function enqueue(request: AdmittedRequest, transaction: Transaction, caller: Caller): Reply {
  const { command, args } = request
  if (command.flags.includes('alone')) {
    transaction.isBroken = true
    return errorReply(`Command not allowed inside a transaction: send ${command.name} by itself`)
  }
  // The client of another member gets only the reply of EXEC, which therefore has to be the redirect.
  const refusal = caller.link.address === '' ? undefined : earlyRefusal(command, args, caller)
  if (refusal !== undefined) {
    transaction.isBroken = true
    return refusal
  }
  if (transaction.isBroken) return queued
  transaction.argumentCount += args.length
  transaction.bytes += args.reduce((sum, { length }) => sum + length, requestBytes)
  const limit = exceededBy(transaction, caller)
  if (limit !== undefined) {
    transaction.isBroken = true
    transaction.requests.length = transaction.bytes = transaction.argumentCount = 0
    return errorReply(`the transaction is too large; divide it, or raise ${limit}`, 'TOO_LARGE')
  }
  // The request outlives the chunk that its arguments lie in.
  transaction.requests.push({ ...request, args: ownCopies(args) })
  if (command.flags.includes('write')) transaction.firstWrite ??= transaction.requests.at(-1)
  return queued
}

/** The setting that keeps a transaction from growing, if there is one. */
function exceededBy({ bytes, argumentCount, requests }: Transaction, caller: Caller): string | undefined {
  if ((bytes > heldBytesMin || argumentCount > argumentsMin) && !caller.mayKeep()) return requestSetting
  const heldBytes = requests.length * requestBytes + argumentCount * heapCosts.buffer
  return fillsHeap(heldBytes) ? '--max-old-space-size in NODE_OPTIONS' : undefined
}

export async function exec(transaction: Transaction, caller: Caller): Promise<Reply> {
  const watched = caller.watched.take()
  try {
    const requests = admitAgain(transaction, watched.length > 0, caller)
    return 'kind' in requests ? requests : await completed(requests, await transact(requests, watched, caller), caller)
  } finally {
    endAll(watched, caller.server.store.watches)
  }
}

/**
 * Ends the caller's transaction, which watches no key, and returns the request that takes the place of its EXEC. That can
 * be a part of a mixed group, whose replies have to pass `completeTransactions`.
 */
export function takeTransaction(sent: AdmittedRequest, caller: Caller): AdmittedRequest {
  const transaction = caller.transaction as Transaction
  caller.transaction = undefined
  const requests = admitAgain(transaction, false, caller)
  if ('kind' in requests) return { ...sent, kind: 'local', command: { ...sent.command, run: () => requests } }
  return { spelt: sent.spelt, ...transactionRequest(requests, [], caller) }
}

export async function completeTransactions(
  group: readonly AdmittedRequest[],
  replies: Reply[],
  caller: Caller
): Promise<Reply[]> {
  for (const [at, reply] of replies.entries()) {
    const { transaction } = group[at] as AdmittedRequest
    if (transaction !== undefined) replies[at] = await completed(transaction.requests, reply, caller)
  }
  return replies
}

/** Returns the requests to execute, or the reply of EXEC if there are none. */
function admitAgain(transaction: Transaction, isWatching: boolean, caller: Caller): AdmittedRequest[] | Reply {
  if (caller.server.scripts.isBusy) return abortedBy(`BUSY ${busyText}`)
  if (transaction.isBroken) return aborted
  // The rights of the user and the state of the server may have changed since the requests were queued.
  // Each replaces its queued form, because the heap may have no room for both.
  const requests = transaction.requests.map((request, i, all) => {
    const admitted = admit(request, caller, 'resp', transaction)
    all[i] = admitted
    return admitted
  })
  const refusal = requests.find(({ reply }) => reply !== undefined)?.reply
  if (isRefusal(refusal)) recordDenial(caller, refusal.denial, 'multi')
  if (refusal?.kind === 'error') return refusal.code === 'OOM' ? abortedBy(`OOM ${refusal.message}`) : refusal
  return requests.length === 0 && !isWatching ? emptyArray : requests
}

/** Serves the requests for which the reply of `transact` has placeholders. */
async function completed(requests: readonly AdmittedRequest[], reply: Reply, caller: Caller): Promise<Reply> {
  if (reply.kind !== 'array') return reply
  const replies = [...reply.items]
  for (const [i, request] of requests.entries()) {
    if (request.kind !== 'serve') continue
    if (!isPublication(request.command) || replies[i]?.kind !== 'integer')
      replies[i] = (await serve(request, caller, true))[0] as Reply
    else if (caller.forwardsWrites) replies[i] = receiversOf(request, caller)
  }
  for (const [i, { command }] of requests.entries()) caller.server.statistics.replied(command.name, replies[i] as Reply)
  return arrayReply(replies)
}

/**
 * Executes the requests unless a watched key has changed. The reply has an integer for each message that is published, and
 * a placeholder for each other `serve` request.
 * @see Watches.catchUp for `since`
 */
export async function transact(
  requests: readonly AdmittedRequest[],
  watched: readonly Watched[],
  caller: Caller,
  since?: number
): Promise<Reply> {
  const [reply] = await dispatch([transactionRequest(requests, watched, caller, since)], caller)
  return reply as Reply
}

/** The request that `transact` dispatches. */
export function transactionRequest(
  requests: readonly AdmittedRequest[],
  watched: readonly Watched[],
  caller: Caller,
  since?: number
): AdmittedRequest {
  const commands = [...new Set(requests.map(({ command }) => command))]
  const command: Command = {
    name: 'EXEC',
    arity: 1,
    flags: commands.some(({ flags, run }) => run && flags.includes('script'))
      ? ['write', 'script']
      : ['write', 'no_touch'],
    group: 'transactions',
    summary: '',
    keysIn: () => requests.flatMap((request) => keysOf(request.command, request.args)),
    needsSync: () => requests.some((request) => request.command.needsSync?.(request.args)),
    prepare: () => {
      const prepared = commands.map(({ prepare }) => prepare?.(caller))
      if (watched.length > 0) prepared.push(caller.server.store.watches.catchUp(watchesOf(watched), since))
      return prepared.some((each) => each !== undefined) ? Promise.all(prepared) : undefined
    },
    run: (db) => {
      const view = new DatabaseView((db as DatabaseView).execution, caller, db.database, 'transaction')
      return runAll(view, requests, watched)
    }
  }
  const transaction = { requests, watched }
  return { name: 'EXEC', args: [], command: resolve(command), kind: 'write', reply: undefined, transaction }
}

const publish = (db: DatabaseView, { command, args }: AdmittedRequest): ReplyOrSteps =>
  (isPublication(command) && command.inScript?.(db, args)) || missing

function* runAll(db: DatabaseView, requests: readonly AdmittedRequest[], watched: readonly Watched[]): Steps<Reply> {
  const { ownership } = db
  db.execution.usedSlots?.addKeys(watched.map(({ key }) => key))
  for (const one of watched) {
    if (ownership?.epochOf(one.key) !== one.epoch) return missingArray
    if (ownership?.serves(slotOf(one.key)) === false) {
      if (one.epoch === undefined) return missingArray
      throw fenced
    }
    if (isChanged(one, db.workspace.get(one.database, one.key, false))) return missingArray
  }
  const replies: Reply[] = []
  const heldBytesMax = transactionBytesMax(db.caller)
  assert(!db.execution.open.hasPostponed, 'a transaction begins behind postponed saves')
  const start = db.workspace.savepoint()
  let replyBytes = 0
  for (const request of requests) {
    if (replyBytes + db.heldBytes > heldBytesMax) {
      const limit = `${Math.floor(heldBytesMax / 2 ** 20)} MiB`
      throw new StoreError(
        'TOO_LARGE',
        `A transaction writes and returns at most ${limit}. Nothing was written; divide it, or raise ${requestSetting}.`
      )
    }
    // The removal for which the transaction was admitted may have found nothing.
    const overQuota = db.execution.hasWritten
      ? undefined
      : db.caller.server.activity.quota.refusalOf(request.command, request.args)
    if (overQuota?.kind === 'error' && !removesOrMoves(request.command, request.args)) {
      db.execution.rollback(start)
      return abortedBy(`OOM ${overQuota.message}`)
    }
    let reply: Reply = missing
    if (request.command.run !== undefined) reply = yield* retrying(db, () => execute(db, request))
    else reply = yield* retrying(db, () => publish(db, request))
    db.execution.compact(start.writes)
    replies.push(reply)
    replyBytes += sizeOf([reply])
    if (db.isSliceOver) yield
  }
  return arrayReply(replies)
}
