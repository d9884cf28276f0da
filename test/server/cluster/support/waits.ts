// A cluster in memory with clients that wait.
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import type { ServerOptions } from '../../../../server/start/server.ts'
import { seedOf } from '../../../support/campaign.ts'
import type { Ask } from '../../support/ask.ts'
import type { MembersOptions } from './members.ts'
import { ServedMembers } from './served-members.ts'

export interface Waiting {
  readonly client: Ask
  /** The reply, or `closed`. */
  readonly done: Promise<string>
  /** Undefined while it waits. */
  reply: string | undefined
  /** By the clock of the cluster. */
  seconds: number
}

export async function waitingCluster(
  options: MembersOptions & { version?: number } = {},
  server?: Partial<ServerOptions>
) {
  const cluster = await ServedMembers.start(seedOf('waits'), { version: newestClusterVersion, ...options }, server)
  const { members } = cluster
  const ask = async (id: number, line: string, ...more: string[]): Promise<string> => {
    const client = await cluster.connect(id)
    return client(line, ...more).finally(() => client.peer[Symbol.dispose]())
  }
  /** The last line is the one that waits. Resolves when it has had time to reach the leader. */
  const wait = async (id: number, ...lines: string[]): Promise<Waiting> => {
    const client = await cluster.connect(id)
    for (const line of lines.slice(0, -1)) await client(line)
    const beganMs = members.wallMs
    const end = (reply: string) => Object.assign(waiting, { reply, seconds: (members.wallMs - beganMs) / 1_000 }).reply
    const done = client(lines.at(-1) as string).then(end, () => end('closed'))
    const waiting: Waiting = { client, done, reply: undefined, seconds: 0 }
    await cluster.pass(0.2)
    return waiting
  }
  /** Resolves with the id of the leader that follows member 1. */
  const successor = async (): Promise<number> => {
    await members.until(() => (members.leader?.id ?? 1) !== 1)
    return members.leader?.id as number
  }
  const storedReplies = (id: number) => members.store(id).database.system.count({ prefix: 'client:wait:' })
  return { cluster, members, ask, wait, successor, storedReplies }
}

export const popped = (key: string, element: string): string => `*2 $${key.length} ${key} $${element.length} ${element}`
