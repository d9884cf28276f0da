// Follows docs/cluster/tls.md with three processes: turns TLS on, and replaces the CA. Every member takes a write after
// every step, so the members are connected all the time. The short form starts with TLS, and has no rolling restarts.
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { run } from '../../server/cli/support/in-process.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { ClusterProcesses, type Node } from './support/nodes.ts'

const varve = ({ port }: Node, ...args: string[]) => run([...args, '--host', '127.0.0.1', '--port', String(port)])

async function allServe(cluster: ClusterProcesses, ...flags: string[]): Promise<void> {
  for (const node of cluster.nodes) {
    // An election on a busy machine can fail a write. A member without connections fails all of them.
    while ((await varve(node, 'set', 'key', String(node.id), ...flags)).code !== 0) await sleep(50)
  }
}

async function restart(cluster: ClusterProcesses, node: Node): Promise<void> {
  expect(node.said).not.toMatch(/TLS handshake failed: .*(certificate|does not use TLS)/)
  expect(await cluster.end(node, 'SIGTERM')).toBe(0)
  await cluster.restart(node)
}

async function reloaded(node: Node, change: () => void): Promise<void> {
  node.process.clearOutput()
  change()
  while (!node.said.includes('new certificates are in force')) await sleep(20)
}

type TlsSection = (id: number, mode: string) => string

async function turnTlsOn(cluster: ClusterProcesses, sectionOf: TlsSection, ca: string): Promise<void> {
  for (const mode of ['allow', 'prefer', 'require']) {
    for (const node of cluster.nodes) {
      cluster.configure(node, (text) => `${text.replace(/^tls: .*/m, '')}${sectionOf(node.id, mode)}`)
      await restart(cluster, node)
      await allServe(cluster, ...(mode === 'allow' ? [] : ['--ca', ca]))
    }
    if (mode !== 'require') expect((await varve(cluster.nodes[0] as Node, 'ping')).code).toBe(0)
  }
}

test('a running cluster turns TLS on and replaces its CA', async () => {
  using directory = temporaryDirectory()
  const at = (name: string) => join(directory.path, name)
  const install = (id: number, name: string, source: string) => {
    writeFileSync(at('draft'), readFileSync(at(source)), { mode: 0o600 })
    renameSync(at('draft'), at(`${id}-${name}`))
  }
  const sectionOf: TlsSection = (id, mode) => {
    const files = ['ca', 'cert', 'key'].map((name) => `${name}: ${JSON.stringify(at(`${id}-${name}.pem`))}`)
    return `tls: { ${files.join(', ')}, mode: ${mode} }`
  }

  for (const name of ['old', 'new']) expect((await run(['certs', at(name), '127.0.0.1'])).code).toBe(0)
  for (const id of [1, 2, 3]) for (const name of ['ca.pem', 'cert.pem', 'key.pem']) install(id, name, `old/${name}`)
  await using cluster = await ClusterProcesses.start({
    yaml: 'cluster: { writes: forward }\n'
  })
  await turnTlsOn(cluster, sectionOf, at('old/ca.pem'))
  const { code, stderr } = await varve(cluster.nodes[0] as Node, 'ping')
  expect([code, stderr]).toEqual([3, expect.stringContaining('give --tls')])

  writeFileSync(at('both.pem'), ['old', 'new'].map((name) => readFileSync(at(`${name}/ca.pem`))).join(''))
  await Promise.all(cluster.nodes.map((node) => reloaded(node, () => install(node.id, 'ca.pem', 'both.pem'))))
  for (const node of cluster.nodes) {
    await reloaded(node, () => {
      for (const name of ['cert.pem', 'key.pem']) install(node.id, name, `new/${name}`)
    })
    // Open connections would hide a fault, so the first member connects again while the others have old certificates.
    if (node.id === 1) await restart(cluster, node)
    await allServe(cluster, '--ca', at('both.pem'))
  }
  await Promise.all(cluster.nodes.map((node) => reloaded(node, () => install(node.id, 'ca.pem', 'new/ca.pem'))))
  for (const node of cluster.nodes) {
    await restart(cluster, node)
    await allServe(cluster, '--ca', at('new/ca.pem'))
    expect((await varve(node, 'ping', '--ca', at('old/ca.pem'))).stderr).toContain('not signed by a trusted CA')
  }

  // A member keeps its certificate if it is given one of the old CA, and every member tells.
  const [first, , third] = cluster.nodes as [Node, Node, Node]
  const status = async () => (await varve(first, 'cluster', 'status', '--ca', at('new/ca.pem'))).stdout
  for (const name of ['cert.pem', 'key.pem']) install(third.id, name, `old/${name}`)
  await expect
    .poll(status)
    .toMatch(/Member 3 has a problem.*3-cert\.pem: the certificate is not signed by a trusted CA/)
  // The command goes to the leader, which may be the third member with its old certificate.
  const drain = () => varve(first, 'cluster', 'drain', '3', '--ca', at('both.pem'))
  expect((await drain()).stderr).toMatch(/Member 3 may be unable to return.*3-cert\.pem/)
  expect(await cluster.end(first, 'SIGTERM')).toBe(0)
  await cluster.restart(first)
  await allServe(cluster, '--ca', at('new/ca.pem'))

  // With the old CA its files fit together, so only a new connection shows the fault.
  await reloaded(third, () => install(third.id, 'ca.pem', 'old/ca.pem'))
  await expect
    .poll(status)
    .toMatch(/Member 3 has a problem.*New connections to member 1 fail.*not signed by a trusted CA/)
  expect((await drain()).stderr).toMatch(/Member 3 may be unable to return.*New connections/)
  for (const name of ['ca.pem', 'cert.pem', 'key.pem']) install(third.id, name, `new/${name}`)
  await expect.poll(status).toContain('healthy: ')
  await expect.poll(drain).toMatchObject({ code: 0 })
})
