// The checks of a campaign: all members have the same contents, and no acknowledged write is missing.
import { expect } from 'vitest'
import { RawClient, requestOf } from '../../../server/support/raw-client.ts'
import { isLong } from '../../../support/campaign.ts'
import { commonContents } from './contents.ts'
import { lostOf } from './history.ts'
import type { Load } from './load.ts'
import { numberOf } from './load.ts'
import type { ClusterProcesses } from './nodes.ts'

const extraRoundsMax = 10

/** A kill can come when all writes are answered. So further rounds follow the planned ones until one interrupts a write. */
export const needsRound = (done: number, planned: number, { history }: Load): boolean =>
  done < planned + (history.counts.unknown === 0 ? extraRoundsMax : 0)

/**
 * Returns the reply to a read. A member refuses it after 2 s without a leader, and an election on a busy machine can
 * take longer, so the short form then asks again.
 */
export async function readAt(connection: RawClient | undefined, ...words: string[]): Promise<string> {
  let reply = ''
  const read = async () => (reply = (await connection?.tryAsk(requestOf(...words))) ?? 'no reply')
  await (isLong ? read() : expect.poll(read).not.toMatch(/^-CLUSTERDOWN/))
  return reply
}

/** Reads every register from every member, and checks the history of the round. */
export async function checkRound(cluster: ClusterProcesses, load: Load): Promise<void> {
  for (const { port, id } of cluster.nodes) {
    const connection = await RawClient.tryConnect({ port })
    expect(connection, `node ${id}`).toBeDefined()
    for (let i = 0; i < load.registerCount && connection !== undefined; i++) {
      const calledAt = performance.now()
      const key = load.register(i)
      const reply = await readAt(connection, 'GET', key)
      expect(reply, `node ${id}`).toMatch(/^\$/)
      load.history.read(key, numberOf(reply), calledAt, performance.now())
    }
    connection?.close()
  }
  expect(load.history.check()).toMatchObject({ verdict: 'linearizable' })
}

/** Stops all members and compares their contents with each other and with the acknowledged writes. */
export async function judge(
  cluster: ClusterProcesses,
  load: Load
): Promise<{ readonly digest: string; readonly keys: number }> {
  const index = await cluster.applied()
  for (const node of cluster.nodes) expect(await cluster.end(node, 'SIGTERM'), node.said).toBe(0)
  const { digest, values } = await commonContents(cluster.nodes, index)
  const { acknowledged } = load.history
  expect(acknowledged.length).toBeGreaterThan(0)
  expect(lostOf(acknowledged, (key) => values.has(key))).toEqual([])
  return { digest, keys: values.size }
}
