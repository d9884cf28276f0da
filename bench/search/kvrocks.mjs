// Kvrocks with its default settings, behind the same object as a server of varve.

import { steadyPorts } from '../../scripts/support/ports.mjs'
import { startRedisProcess } from '../../scripts/support/servers.mjs'
import { WatchedServer } from '../support/watched-server.mjs'

export async function withKvrocks(program, directory, work) {
  const [port] = await steadyPorts(1)
  const args = ['--bind', '127.0.0.1', '--port', String(port), '--dir', directory, '--log-dir', 'stdout']
  const child = await startRedisProcess(args, { program })
  const usage = async () => {
    const times = (await server.redis.info('cpu')).matchAll(/^used_cpu_(?:sys|user):([\d.]+)/gm)
    return { cpuUs: [...times].reduce((sum, [, seconds]) => sum + 1e6 * seconds, 0) }
  }
  const server = new WatchedServer(usage, port, directory)
  try {
    return await work(server)
  } finally {
    server.close()
    await child.end()
  }
}
