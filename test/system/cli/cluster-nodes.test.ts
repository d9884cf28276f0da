// Runs three processes of `varve serve` as one cluster: replication, the loss of the leader, a clean stop, and refused
// configurations.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { askOnce } from '../../server/support/ask.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { talk, varve } from '../../support/varve.ts'
import { ClusterProcesses, type Node, withoutElections } from '../cluster/support/nodes.ts'

let cluster: ClusterProcesses
beforeAll(async () => {
  cluster = await ClusterProcesses.start(withoutElections)
})
afterAll(() => cluster[Symbol.asyncDispose]())

/** Sends requests over the line protocol and returns all reply lines. */
async function lines(node: Node, ...requests: string[]): Promise<string[]> {
  const text = await talk(node.port, [...requests, 'QUIT', ''].join('\n'))
  return text.trimEnd().split('\n')
}

describe('three nodes', () => {
  test('the node with the role "leader" leads; followers have its writes, and forward only those of RESP', async () => {
    const leader = await cluster.leader()
    expect(leader.id).toBe(1)
    expect(await lines(leader, 'PUT test1 value1')).toEqual(['+OK', '+OK'])
    for (const node of cluster.nodes) {
      expect(await lines(node, 'GET test1')).toEqual(['value1', '+OK'])
      if (node === leader) continue
      expect(await lines(node, 'PUT test2 value2', 'GET test2')).toEqual([
        `-NOT_LEADER 127.0.0.1:${leader.port}`,
        '-NOT_FOUND',
        '+OK'
      ])
      expect(await askOnce(node, 'SET', 'forwarded', 'value2')).toBe('+OK\r\n')
    }
  })

  test('after the leader is killed, another node with all acknowledged writes leads, and the old leader rejoins', async () => {
    const leader = await cluster.leader()
    for (let i = 0; i < 50; i++) expect(await askOnce(leader, 'SET', `key${i}`, `value${i}`)).toBe('+OK\r\n')
    await cluster.kill(leader)
    const rest = cluster.nodes.filter((node) => node !== leader)
    const next = await cluster.leader(rest)
    expect(await askOnce(next, 'SET', 'after', 'it')).toBe('+OK\r\n')
    for (let i = 0; i < 50; i++)
      expect(await askOnce(next, 'GET', `key${i}`)).toBe(`$${`value${i}`.length}\r\nvalue${i}\r\n`)
    await cluster.restart(leader)
    expect(await askOnce(leader, 'GET', 'after')).toBe('$2\r\nit\r\n')
  })

  test('a leader that receives SIGTERM transfers leadership and exits with 0', async () => {
    const leader = await cluster.leader()
    expect(await leader.process.end('SIGTERM')).toEqual([0, null])
    const next = await cluster.leader(cluster.nodes.filter((node) => node !== leader))
    expect(await askOnce(next, 'GET', 'after')).toBe('$2\r\nit\r\n')
  })

  test('refuses a durability below "sync", and the role "follower" without peers', async () => {
    using directory = temporaryDirectory()
    const file = join(directory.path, 'refused.yaml')
    const end = async (yaml: string) => {
      writeFileSync(file, yaml)
      const { code, stderr } = await varve(['serve', '-f', file])
      return `${code} ${stderr}`
    }
    const data = `storage: { data_dir: ${join(directory.path, 'refused')}`
    expect(await end(`peers: [{ host: 127.0.0.1, port: 1 }]\n${data}, durability: os }\n`)).toMatch(
      /^2 .*storage\.durability "os" is not for a cluster/s
    )
    expect(await end(`node: { role: follower }\n${data} }\n`)).toMatch(/^2 .*needs peers/s)
  })
})
