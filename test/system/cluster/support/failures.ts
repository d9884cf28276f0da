// Lets all members fail at the same time under load, restarts them, and checks that every acknowledged write is there.
// The history of the collections must be linearizable, so none of their operations may be there in part.
import { expect } from 'vitest'
import type { Random } from '../../../server/support/random.ts'
import { RawClient } from '../../../server/support/raw-client.ts'
import { CollectionLoad } from './collection-load.ts'
import { checkRound, judge, needsRound, readAt } from './judging.ts'
import { Load, type Member } from './load.ts'
import type { ClusterProcesses } from './nodes.ts'

export interface Failing {
  readonly cluster: ClusterProcesses
  readonly failures: number
  readonly random: Random
  /** Ends all members, and resolves when no process is left. Replies after the call of `isOff` do not count. */
  readonly fail: (isOff: () => void) => Promise<unknown>
}

export interface FailureFigures extends Readonly<Record<string, unknown>> {
  readonly failures: number
  readonly unknown: number
}

const askedAtOnce = 500

/** Returns how many of the keys a member has. */
async function countOf({ port }: Member, keys: readonly string[]): Promise<number> {
  const connection = await RawClient.tryConnect({ port })
  let count = 0
  for (let i = 0; i < keys.length; i += askedAtOnce) {
    const reply = await readAt(connection, 'EXISTS', ...keys.slice(i, i + askedAtOnce))
    expect(reply).toMatch(/^:/)
    count += Number(reply.slice(1))
  }
  connection?.close()
  return count
}

export async function failTogether({ cluster, failures, random, fail }: Failing): Promise<FailureFigures> {
  const load = new Load(cluster.nodes, random.below(2 ** 32))
  const collections = new CollectionLoad(load, random.below(2 ** 32))
  const { acknowledged, counts } = load.history
  const startMs = performance.now()
  let backMsMax = 0
  for (let i = 0; needsRound(i, failures, load); i++) {
    const before = acknowledged.length
    load.begin()
    await collections.begin()
    await load.more(200 + random.below(1_000))
    const failed = fail(() => load.ignoreReplies())
    await Promise.all([load.end(), collections.end(), failed])
    const failedMs = performance.now()
    await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
    const leader = await cluster.leader()
    backMsMax = Math.max(backMsMax, performance.now() - failedMs)
    const written = acknowledged.slice(before)
    expect(written.length).toBeGreaterThan(0)
    expect(await countOf(leader, written)).toBe(written.length)
    await checkRound(cluster, load)
    await collections.check()
  }
  const seconds = Math.round((performance.now() - startMs) / 1000)
  const { digest, keys } = await judge(cluster, load)
  const keysWrittenOnce = acknowledged.length
  const figures = { failures, ...counts, keysWrittenOnce, keys, lost: 0, collections: collections.workload.counts }
  return { ...figures, backMsMax: Math.round(backMsMax), digest, seconds }
}
