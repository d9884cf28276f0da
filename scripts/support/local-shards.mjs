// The parts of `npm run cluster -- --shards N` that an unsharded cluster lacks: the configurations, and the joining.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inRoot } from './project.mjs'
import { memberConfig } from './servers.mjs'

const host = '127.0.0.1'

/** Writes a configuration for each node. `ports` has those for clients, and then as many for the other nodes. */
export function shardNodes(directory, ports, endpoints) {
  const peerPorts = ports.slice(ports.length / 2)
  return peerPorts.map((peerPort, i) => {
    const [shard, id] = [`shard${Math.floor(i / 3) + 1}`, (i % 3) + 1]
    const peers = peerPorts.slice(i - id + 1, i - id + 4)
    const file = join(directory, shard, `node${id}.yaml`)
    const member = { id, port: ports[i], peerPort, peers, directory: join(directory, shard, `node${id}`) }
    const config = memberConfig(member, { server: { host }, http: { port: 0 }, shards: { etcd_endpoints: endpoints } })
    mkdirSync(join(directory, shard), { recursive: true })
    writeFileSync(file, `# npm run cluster writes this file at each start.\n${config}`)
    return { name: `${shard} node ${id}`, shard, id, port: ports[i], args: ['-f', file] }
  })
}

/** Returns false if a command fails. A restart with the same shards leaves the slots where the user has put them. */
export async function joinShards(directory, nodes, signal) {
  const [first, ...others] = nodes.filter(({ id }) => id === 1)
  const [stamp, count] = [join(directory, 'joined'), String(others.length + 1)]
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === count) return true
  const additions = others.map(({ shard, port }) => ['add', `${host}:${port}`, '--name', shard])
  for (const words of [['init', '--name', first.shard], ...additions, ['rebalance']]) {
    console.log(`$ npx --no-install varve shards ${words.join(' ')}`)
    const args = [inRoot('dist', 'server', 'cli.js'), 'shards', ...words, '--host', host, '--port', String(first.port)]
    const [code] = await once(spawn(process.execPath, args, { stdio: 'inherit', signal }), 'exit').catch(() => [])
    if (code !== 0) return false
  }
  writeFileSync(stamp, count)
  return true
}
