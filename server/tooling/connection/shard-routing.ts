// The command line sends its requests for the keys of a sharded cluster through the routing of varve/client, which
// follows moves and elections. This file gives it the login of the flags, and turns its errors into those of a Wire.

import { endpointText } from '../../base/net/addresses.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import type { ShardMap } from '../../base/topology/shards/map.ts'
import { failedTargets } from '../../client/call.ts'
import { ClientError } from '../../client/errors.ts'
import { type Settings, settingsOf } from '../../client/options.ts'
import { Router } from '../../client/router.ts'
import { codeOf, connectionExit, exit, exitCodes } from '../terminal/exit.ts'
import { type ClientFlags, targetOf, withTarget } from './address.ts'
import { callPage } from './range.ts'
import { itemsIn } from './replies.ts'
import { isTemporary } from './retry.ts'
import { mapAt, unusable } from './shards.ts'
import { isReplyError, replyError, type Target, type Wire } from './wire.ts'

/** What a Wire and a router have in common. */
export type Caller = Pick<Wire, 'call'>

/** A pool repeats a call for up to about 35 s while there is no leader. The refusal, not the time limit, should end it. */
const electionMs = 45_000

/**
 * The writes have no client sessions, so one that loses its reply fails, and is never sent again.
 * `refusalsMs`: see `Settings`.
 */
export function routingSettings(server: Target, refusalsMs: number): Settings {
  const { host, port, socket, tls, user = 'default', password, database } = server
  const times = { timeoutMs: refusalsMs + electionMs, connectTimeoutMs: 30_000 }
  // The callers limit the bytes that are unanswered.
  const noLimit = Number.MAX_SAFE_INTEGER
  return {
    ...settingsOf({ poolSize: 1, exactlyOnce: false, ...times, windowBytes: noLimit, queueBytesMax: noLimit }),
    targets: [{ host, port, socket, tls: socket === undefined ? tls : undefined }],
    shardTls: tls,
    user,
    password,
    database,
    failsWhenDown: true,
    refusalsMs
  }
}

/** What a Wire would report in place of an error of the client: the error reply, or an Exit that names the server. */
export function faultOf(error: ClientError, map: ShardMap | undefined): Error {
  const { cause, code, message, reply } = error
  const target = failedTargets.get(error)
  // A lost reply does not mean that the whole shard is down.
  if (cause instanceof ClientError) return faultOf(cause, code === 'OUTCOME_UNKNOWN' ? undefined : map)
  if (reply !== undefined && reply !== 'WRONGPASS') {
    const fault = replyError({ code: reply, message })
    if (target !== undefined) failedTargets.set(fault, target)
    return fault
  }
  if (code === 'TIMEOUT') return exit(exitCodes.failed, `${message} "varve shards status" shows why.`)
  if (target === undefined) return exit(exitCodes.connection, message)
  const reason = reply === undefined ? cause : Object.assign(new Error(message), { code: 'ERR_AUTH' })
  const fault = codeOf(reason).startsWith('E') ? connectionExit(reason, target) : exit(exitCodes.connection, message)
  const shard = map?.shards.find(({ members }) => members.some((one) => endpointText(one) === endpointText(target)))
  return shard === undefined ? fault : unusable(shard, fault)
}

type Rethrow = (error: ClientError) => Promise<never>

async function withRouter<T>(
  server: Target,
  map: ShardMap,
  work: (router: Router, rethrow: Rethrow) => Promise<T>
): Promise<T> {
  const rethrow: Rethrow = (error) => Promise.reject(faultOf(error, map))
  const router = await Router.open(routingSettings(server, 15_000)).catch(rethrow)
  try {
    return await work(router, rethrow)
  } catch (error) {
    throw isReplyError(error) ? connectionExit(error, failedTargets.get(error) ?? server) : error
  } finally {
    await router.close()
  }
}

/** Runs the work at the server of the flags. If a member of a shard refuses it, it runs again through a router. */
export async function withOwner<T>(flags: ClientFlags, work: (caller: Caller) => Promise<T>): Promise<T> {
  const target = await targetOf(flags)
  return withTarget(target, (wire) =>
    work(wire).catch(async (error: unknown) => {
      const told = isTemporary(error) ? await mapAt(wire).catch(() => undefined) : undefined
      if (told === undefined) throw error
      return withRouter(target, told.map, (router, rethrow) =>
        work({ call: (...args) => router.call(args).catch(rethrow) })
      )
    })
  )
}

export type AskPage = (...words: readonly RequestArgument[]) => Promise<readonly ReplyValue[]>

/** The work gets a function like `callPage`, which covers all shards if the server belongs to one. */
export async function withPages<T>(wire: Wire, server: Target, work: (askPage: AskPage) => Promise<T>): Promise<T> {
  const told = await mapAt(wire)
  if (told === undefined) return work((...words) => callPage(wire, ...words))
  return withRouter(server, told.map, (router, rethrow) =>
    work((...words) => router.send(['PAGE', ...words, 'COLLECTIONS'], true, {}).then(itemsIn, rethrow))
  )
}
