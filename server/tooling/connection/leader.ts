// Leader: sends the requests of one command to the leader of a cluster, whichever member the flags name. Unlike
// `atLeaderOf` it needs no map, so it also serves clusters without shards, and it never uses a follower.
import { setTimeout as sleep } from 'node:timers/promises'
import { readOnlyText, sendToLeaderText } from '../../base/protocol/not-executed.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import { exitCodes } from '../terminal/exit.ts'
import { type ClientFlags, targetOf, withTarget } from './address.ts'
import { askState, type ClusterState } from './cluster-state.ts'
import { retry, temporaryExit } from './retry.ts'
import { targetOfMember } from './shards.ts'
import { isReplyError, type ReplyFault, type Target, type Wire } from './wire.ts'

const pollMs = 200
const electionMsMax = 15_000
/** A change that a follower has refused waits only for a usual election, because a tunnel may lead to that member alone. */
const redirectMsMax = 5_000

export class Leader {
  #target: Target
  /** The last answer of any member. */
  #last: ClusterState

  private constructor(target: Target, last: ClusterState) {
    this.#target = target
    this.#last = last
  }

  static async find(flags: ClientFlags): Promise<Leader> {
    return Leader.at(await targetOf(flags))
  }

  static async at(target: Target): Promise<Leader> {
    return new Leader(target, await withTarget(target, askState))
  }

  /** Returns the state as the leader sees it. Waits for an election, unless the signal ends the search. */
  state(signal?: AbortSignal): Promise<ClusterState> {
    return retry({ timeoutMs: electionMsMax, pauseMs: pollMs }, async () => {
      if (await this.#leadsAt(this.#target, signal)) return this.#last
      const online = this.#last.members.filter((member) => member.online)
      for (const member of [...online.filter(({ role }) => role === 'leader'), ...online]) {
        if (await this.#leadsAt(targetOfMember(member, this.#target), signal)) return this.#last
      }
      throw leaderMissing(this.#last)
    })
  }

  call(...words: readonly string[]): Promise<ReplyValue> {
    return this.use((wire) => wire.call('VARVE.CLUSTER', ...words))
  }

  /** Runs the work on a new connection to the leader. */
  async use<Result>(work: (wire: Wire) => Promise<Result>): Promise<Result> {
    await this.state()
    return withTarget(this.#target, work)
  }

  async until(isDone: (state: ClusterState) => boolean): Promise<void> {
    while (!isDone(await this.state())) await sleep(pollMs)
  }

  async #leadsAt(target: Target, signal?: AbortSignal): Promise<boolean> {
    signal?.throwIfAborted()
    const state = await withTarget(target, askState, signal).catch(() => undefined)
    if (state?.clusterId !== this.#last.clusterId) return false
    this.#last = state
    if (state.role === 'leader') this.#target = target
    return state.role === 'leader'
  }
}

/** Makes a change on the wire to `target`. If that member neither leads nor forwards it, repeats it at the leader. */
export async function changeAtAnyMember<T>(wire: Wire, target: Target, change: (wire: Wire) => Promise<T>): Promise<T> {
  try {
    return await changeAt(wire, change)
  } catch (refusal) {
    if (!isRefusedByFollower(refusal)) throw refusal
    // The refusal names the leader, also to a user who may not ask for the state of the cluster.
    const refuse = (): Promise<never> => Promise.reject(refusal)
    const leader = await Leader.at(target).catch(refuse)
    await leader.state(AbortSignal.timeout(redirectMsMax)).catch(refuse)
    const attempt = (next: Wire): Promise<T> =>
      changeAt(next, change).catch((error: unknown) => {
        throw isRefusedByFollower(error) ? temporaryExit(error.message) : error
      })
    return retry({ timeoutMs: electionMsMax, pauseMs: pollMs }, () => leader.use(attempt))
  }
}

const isRefusedByFollower = (error: unknown): error is ReplyFault =>
  isReplyError(error) &&
  (error.word === 'READONLY' || error.word === 'MOVED' || error.message.includes(sendToLeaderText))

async function changeAt<T>(wire: Wire, change: (wire: Wire) => Promise<T>): Promise<T> {
  // After READWRITE, a former leader refuses with MOVED. It would otherwise close the connection without a reply.
  wire.call('READWRITE').catch(() => undefined)
  try {
    return await change(wire)
  } catch (error) {
    if (isReplyError(error) && error.word === 'MOVED') error.message = readOnlyText(error.message.replace(/^.* /, ''))
    throw error
  }
}

function leaderMissing({ members }: ClusterState): Error {
  const leader = members.find(({ role }) => role === 'leader')
  if (leader === undefined)
    return temporaryExit(
      'The cluster has no leader. Start a majority of the voters; if they are lost, see "varve cluster recover --help".'
    )
  return temporaryExit(
    `The leader, ${leader.name}, cannot be reached at ${leader.host}:${leader.port}. Name it with --host and --port.`,
    exitCodes.connection
  )
}
