// The command line sends its requests for the keys of a sharded cluster through the routing of varve/client, which
// follows moves and elections. This file gives it the login of the flags, and turns its errors into those of a Wire.

import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { failedTargets } from '../../client/connection.ts'
import { ClientError } from '../../client/errors.ts'
import { type Settings, settingsOf } from '../../client/options.ts'
import { Router } from '../../client/router.ts'
import { codeOf, connectionExit, exit, exitCodes } from '../terminal/exit.ts'
import { type ClientFlags, targetOf, withTarget } from './address.ts'
import { callPage } from './range.ts'
import { itemsIn } from './replies.ts'
import { isTemporary } from './retry.ts'
import { mapAt } from './shards.ts'
import { isReplyError, replyError, type Target, type Wire } from './wire.ts'

/** What a Wire and a router have in common. */
export type Caller = Pick<Wire, 'call'>

/** The client waits about 35 s for an election. With a longer limit, the refusal of the server ends such a call. */
const timeoutMs = 40_000

/** The writes have no client sessions, so one that loses its reply fails, and is never sent again. */
export function routingSettings({ host, port, socket, tls, user = 'default', password, database }: Target): Settings {
  // The callers limit the bytes that are unanswered.
  const noLimit = Number.MAX_SAFE_INTEGER
  return {
    ...settingsOf({ poolSize: 1, exactlyOnce: false, timeoutMs, windowBytes: noLimit, queueBytesMax: noLimit }),
    targets: [{ host, port, socket, tls: socket === undefined ? tls : undefined }],
    user,
    password,
    database,
    failsWhenDown: true
  }
}

/** What a Wire would report in place of an error of the client: the error reply, or an Exit that names the server. */
export function faultOf(error: ClientError): Error {
  const { cause, code, message, reply } = error
  const target = failedTargets.get(error)
  if (cause instanceof ClientError) return faultOf(cause)
  if (target !== undefined && codeOf(cause).startsWith('E')) return connectionExit(cause, target)
  if (reply === 'WRONGPASS') return exit(exitCodes.connection, `A shard refuses the login: ${message}`)
  if (reply !== undefined) return replyError({ code: reply, message })
  if (code === 'TIMEOUT') return exit(exitCodes.failed, `${message} "varve shards status" shows why.`)
  return exit(exitCodes.connection, message)
}

const rethrow = (error: ClientError): Promise<never> => Promise.reject(faultOf(error))

async function withRouter<T>(server: Target, work: (router: Router) => Promise<T>): Promise<T> {
  const router = await Router.open(routingSettings(server)).catch(rethrow)
  try {
    return await work(router)
  } catch (error) {
    throw isReplyError(error) ? exit(exitCodes.failed, `A shard answered: ${error.message}`) : error
  } finally {
    await router.close()
  }
}

/** Runs the work at the server of the flags. If a member of a shard refuses it, it runs again through a router. */
export async function withOwner<T>(flags: ClientFlags, work: (caller: Caller) => Promise<T>): Promise<T> {
  const target = await targetOf(flags)
  return withTarget(target, (wire) =>
    work(wire).catch(async (error: unknown) => {
      if (!isTemporary(error) || (await mapAt(wire).catch(() => undefined)) === undefined) throw error
      return withRouter(target, (router) => work({ call: (...args) => router.call(args).catch(rethrow) }))
    })
  )
}

export type AskPage = (...words: readonly RequestArgument[]) => Promise<readonly ReplyValue[]>

/** The work gets a function like `callPage`, which covers all shards if the server belongs to one. */
export async function withPages<T>(wire: Wire, server: Target, work: (askPage: AskPage) => Promise<T>): Promise<T> {
  if ((await mapAt(wire)) === undefined) return work((...words) => callPage(wire, ...words))
  return withRouter(server, (router) =>
    work((...words) => router.send(['PAGE', ...words, 'COLLECTIONS'], true, {}).then(itemsIn, rethrow))
  )
}
