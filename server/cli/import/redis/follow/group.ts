// Group: a connection to a server, a cluster or one shard of the target, which outlasts restarts and elections.

import { endpointText } from '../../../../base/net/addresses.ts'
import { lacksCommand } from '../../../../base/protocol/not-executed.ts'
import type { ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../../../base/protocol/resp-requests.ts'
import type { Shard } from '../../../../base/topology/shards/map.ts'
import { leaderFirst } from '../../../../base/topology/shards/route-table.ts'
import type { ShardsStatus } from '../../../../base/topology/shards/status.ts'
import { itemsIn, textIn } from '../../../../cli/connection/replies.ts'
import { isTemporary } from '../../../../cli/connection/retry.ts'
import { mapAt, targetOfMember } from '../../../../cli/connection/shards.ts'
import { isReplyError, type Target, type Wire } from '../../../../cli/connection/wire.ts'
import { connectionExit, exit, exitCodes } from '../../../../cli/terminal/exit.ts'
import { type ImportRecord, importErrors } from '../../../../core/store/import-record.ts'
import { databaseIndexes } from '../../../../core/store/store.ts'
import { withoutControls } from '../live/connection.ts'
import { type Attempt, Restart, reconnectMs, TakenOver } from './attempt.ts'
import type { Display } from './display.ts'
import { isPassing } from './feed.ts'
import { notApplied } from './requests.ts'

export interface TargetContext {
  readonly attempt: Attempt
  readonly display: Display
  readonly connect: (target: Target) => Promise<Wire>
}

/** Asks the first of the servers that answers. */
export async function groupsAt(servers: readonly Target[], context: TargetContext): Promise<Group[]> {
  let fault: unknown
  for (const server of servers) {
    try {
      await using wire = await context.connect(server)
      const shards = (await mapAt(wire))?.map.shards
      if (shards === undefined) return [new Group([server, ...(await membersAt(wire, server))], context)]
      const targetsOf = (shard: Shard): Target[] => leaderFirst(shard).map((member) => targetOfMember(member, server))
      return shards.map((shard) => new Group(targetsOf(shard), context))
    } catch (error) {
      fault ??= connectionExit(error, server)
    }
  }
  throw fault
}

/** Empty unless the server has peers. */
async function membersAt(wire: Wire, server: Target): Promise<Target[]> {
  const nodes = await wire.call('CLUSTER', 'NODES').catch((error) => (isReplyError(error) ? '' : Promise.reject(error)))
  const members = [...String(nodes).matchAll(/^\w+ (\S+):(\d+)@/gm)]
  // A Unix socket does not tell whether the members have TLS, without which the password must not go to them.
  if (members.length < 2 || server.socket !== undefined) return []
  return members.map(([, host = '', port]) => ({ ...server, host, port: Number(port) }))
}

export class Group {
  readonly members: readonly Target[]
  readonly #context: TargetContext
  #failures = 0
  #wire: Promise<Wire> | undefined

  constructor(members: readonly Target[], context: TargetContext) {
    if (members.length === 0) throw exit(exitCodes.connection, 'A shard of the target has not told its addresses yet.')
    this.members = members
    this.#context = context
    context.attempt.onEnd(() => this.#disconnect())
  }

  /** Repeats the work, at one member after the other, until it succeeds or is refused. */
  async use<Result>(work: (wire: Wire) => Promise<Result>): Promise<Result> {
    const { attempt, connect, display } = this.#context
    for (let tries = 1; ; tries++) {
      attempt.check()
      const member = this.members[this.#failures % this.members.length] as Target
      this.#wire ??= connect(member)
      const wire = this.#wire
      try {
        return await work(await wire)
      } catch (error) {
        attempt.check()
        const fault = explained(error, member)
        if (!isPassing(fault) && !isTemporary(error, { isIdempotent: true })) throw fault
        if (wire === this.#wire) this.#disconnect()
        if (tries % this.members.length !== 0) continue
        display.notice('waiting', `${fault.message} Trying again.`)
        await attempt.sleep(reconnectMs)
      }
    }
  }

  /** REQUIRES: the request may be repeated. */
  call(...words: readonly RequestArgument[]): Promise<ReplyValue> {
    return this.use((wire) => wire.request(words))
  }

  /** An error that concerns only one key gives null. */
  read(database: number, requests: readonly (readonly RequestArgument[])[]): Promise<ReplyValue[]> {
    const orNull = (error: unknown) =>
      isReplyError(error) && ['WRONGTYPE', 'TOO_LARGE'].includes(error.word) ? null : Promise.reject(error)
    return this.use(async (wire) => {
      const replies = [['SELECT', database], ...requests].map((words) => wire.request(words).catch(orNull))
      return (await Promise.all(replies)).slice(1)
    })
  }

  async record(): Promise<ImportRecord | undefined> {
    const text = textIn(await this.call('VARVE.IMPORT', 'STATE'))
    return text === undefined ? undefined : (JSON.parse(text) as ImportRecord)
  }

  /** Whether the shards of the target are in an operation such as a rebalance. */
  isMovingSlots(): Promise<boolean> {
    return this.use(async (wire) => {
      if ((await mapAt(wire)) === undefined) return false
      return (JSON.parse(String(await wire.call('VARVE.SHARDS', 'STATUS'))) as ShardsStatus).operation !== undefined
    })
  }

  async filledDatabases(): Promise<number[]> {
    const keys = await Promise.all(databaseIndexes.map((database) => this.read(database, [['RANDOMKEY']])))
    return databaseIndexes.filter((_, at) => keys[at]?.[0] !== null)
  }

  async isEmpty(): Promise<boolean> {
    return (await this.filledDatabases()).length + itemsIn(await this.call('FUNCTION', 'LIST')).length === 0
  }

  #disconnect(): void {
    this.#wire?.then((wire) => wire.close()).catch(() => undefined)
    this.#wire = undefined
    this.#failures++
  }
}

function explained(error: unknown, member: Target): Error {
  if (!isReplyError(error)) return connectionExit(error, member)
  if (error.word === importErrors.notOwner) return new TakenOver()
  if (error.word === importErrors.outdated) return new Restart(error.message, { needsCopy: false })
  const reason = withoutControls(error.message).replace(/\.$/, '')
  if (error.word === importErrors.notApplied || reason.startsWith('Protocol error')) return notApplied(reason)
  if (error.word === 'DUPLICATE') return notApplied(`a write: ${reason}`)
  if (!lacksCommand(error.word, reason) || !reason.includes("'VARVE.IMPORT'")) return connectionExit(error, member)
  return exit(exitCodes.failed, `The target ${endpointText(member)} is no varve, or too old for --follow. Upgrade it.`)
}
