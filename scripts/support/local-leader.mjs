// Makes node 1 the leader of `npm run cluster`, as the printed examples and the manual expect. Its `node.role` counts
// only when the cluster is founded; after a restart any node can win the election.
import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { inRoot } from './project.mjs'

const attemptsMax = 30
const pauseMs = 100

/**
 * @param {number | undefined} port
 * @param {string[]} words the subcommand of `varve cluster`
 * @returns {Promise<string | null>} the name of the leader, if the node knows one
 */
async function leaderAfter(port, ...words) {
  const flags = ['--json', '--host', '127.0.0.1', '--port', String(port)]
  const args = [inRoot('dist', 'server', 'cli.js'), 'cluster', ...words, ...flags]
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout).leader
}

/**
 * @param {readonly number[]} ports those for the clients of the nodes 1 to 3
 * @param {AbortSignal} signal
 * @returns {Promise<string | undefined>} why node 1 does not lead
 */
export async function leadFromFirst(ports, signal) {
  let fault = 'It knows no leader.'
  for (let attempt = 0; attempt < attemptsMax && !signal.aborted; attempt++) {
    try {
      const leader = await leaderAfter(ports[0], 'status')
      if (leader === '1') return undefined
      if (leader === null) await sleep(pauseMs)
      else await leaderAfter(ports[Number(leader) - 1], 'transfer', '1')
    } catch (error) {
      const { stderr, stdout, message } = /** @type {Error & { stderr?: string, stdout?: string }} */ (error)
      fault = (stderr || stdout || message).trim()
      await sleep(pauseMs)
    }
  }
  return fault
}
