// What the tests of upgrades do with a member and its directory.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import type { ClusterProcesses, Node } from '../../cluster/support/nodes.ts'

export function hashesOf({ directory }: Pick<Node, 'directory'>): Record<string, string> {
  const files = readdirSync(directory, { withFileTypes: true }).filter((one) => one.isFile() && one.name !== 'LOCK')
  const hashOf = (name: string) =>
    createHash('sha1')
      .update(readFileSync(join(directory, name)))
      .digest('hex')
  return Object.fromEntries(files.map(({ name }) => [name, hashOf(name)]))
}

/** The highest format that the manifest states. */
export function formatOf({ directory }: Pick<Node, 'directory'>): number {
  const name = /MANIFEST-\d+/.exec(readFileSync(join(directory, 'CURRENT'), 'utf8'))?.[0] ?? ''
  const stated = readFileSync(join(directory, name), 'utf8').matchAll(/"format":(\d+)/g)
  return Math.max(...[...stated].map(([, format]) => Number(format)))
}

export async function ask({ port }: Node, ...request: string[]): Promise<string> {
  await using wire = await Wire.connect({ host: '127.0.0.1', port })
  return await wire.call(...request).then(String, String)
}

/** Only an election is a reason to ask again. */
export async function say(node: Node, line: string): Promise<string> {
  let last = ''
  await expect
    .poll(async () => (last = await ask(node, ...line.split(' '))), { timeout: 120_000, interval: 100 })
    .not.toMatch(/LEADER|leader|closed/)
  return last
}

/** The function resolves to the exit code and the output of a command of this program. */
export const commandLineOf =
  (program: string) =>
  (...args: string[]): Promise<string> =>
    new Promise((resolve) =>
      execFile(process.execPath, [program, ...args], (error, out, errors) =>
        resolve(`${error?.code ?? 0} ${out}${errors}`)
      )
    )

export async function lead(cluster: ClusterProcesses, node: Node): Promise<void> {
  for (let leader = await cluster.leader(); leader !== node; leader = await cluster.leader())
    await ask(leader, 'VARVE.CLUSTER', 'TRANSFER', String(node.id)).then(() => sleep(100))
}
