// Kvrocks with its default settings, behind the same object as a server of varve.

import { steadyPorts } from '../../scripts/support/ports.mjs'
import { startRedisProcess } from '../../scripts/support/servers.mjs'
import { WatchedServer } from '../support/watched-server.mjs'

export async function withKvrocks(program, directory, work) {
  const [port] = await steadyPorts(1)
  const args = ['--bind', '127.0.0.1', '--port', String(port), '--dir', directory, '--log-dir', 'stdout']
  const child = await startRedisProcess(args, { program })
  // Its processor time is not reported.
  const server = new WatchedServer(async () => ({ cpuUs: Number.NaN }), port, directory)
  try {
    return await work(server)
  } finally {
    server.close()
    await child.end()
  }
}
