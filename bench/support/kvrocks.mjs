// Starts Kvrocks.

import { steadyPorts } from '../../scripts/support/ports.mjs'
import { startRedisProcess } from '../../scripts/support/servers.mjs'

export const kvrocksProgram = () => process.env.KVROCKS_PROGRAM || 'kvrocks'

/**
 * Resolves to its process, with the `port`.
 *
 * @param {string} directory
 * @param {{ prefix?: string[], settings?: Record<string, number | string> }} [options] `prefix` is that of a container
 */
export async function startKvrocks(directory, { prefix = [], settings } = {}) {
  const [port] = await steadyPorts(1)
  const all = { bind: '127.0.0.1', port, dir: directory, 'log-dir': 'stdout', ...settings }
  const flags = Object.entries(all).flatMap(([name, value]) => [`--${name}`, String(value)])
  const [program, ...args] = [...prefix, kvrocksProgram(), ...flags]
  return Object.assign(await startRedisProcess(args, { program, logFile: `${directory}.log` }), { port })
}
