// What the tests of upgrades do with a member and its directory.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Wire } from '../../../../server/cli/connection/wire.ts'
import type { ClusterProcesses, Node } from '../../cluster/support/nodes.ts'

export function hashesOf({ directory }: Pick<Node, 'directory'>): Record<string, string> {
  const files = readdirSync(directory, { withFileTypes: true }).filter((one) => one.isFile() && one.name !== 'LOCK')
  const hashOf = (name: string) =>
    createHash('sha1')
      .update(readFileSync(join(directory, name)))
      .digest('hex')
  return Object.fromEntries(files.map(({ name }) => [name, hashOf(name)]))
}

export async function ask({ port }: Node, ...request: string[]): Promise<string> {
  await using wire = await Wire.connect({ host: '127.0.0.1', port })
  return await wire.call(...request).then(String, String)
}

export async function lead(cluster: ClusterProcesses, node: Node): Promise<void> {
  for (let leader = await cluster.leader(); leader !== node; leader = await cluster.leader())
    await ask(leader, 'VARVE.CLUSTER', 'TRANSFER', String(node.id)).then(() => sleep(100))
}
