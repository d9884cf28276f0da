// Decides whether the cluster can do without a node, before a command stops that node.
import { setTimeout as sleep } from 'node:timers/promises'
import { askNodes, healthLine, healthOf, leaderOf, nameOfMember, nodeNames } from './cluster.mjs'
import { DeployError } from './commands.mjs'
import { runOnNodes } from './ssm.mjs'

const waitMs = 15 * 60_000
const pollMsMax = 10_000
const override = 'To stop it all the same, add --ignore-health.'

/** A voter with one of these findings does not count towards a majority (server/base/topology/health/findings.ts). */
export const failures = [
  'offline',
  'no-space',
  'damaged',
  'stopped',
  'stalled',
  'falling-behind',
  'snapshot',
  'behind',
  'silent'
]

/**
 * The nodes that do not work, and so can be stopped at no cost. Their own /canstop is of no use, because it needs the disk.
 * Without a working majority only a node that does not answer counts, because any other may be about to recover.
 */
function sickNodesIn(states) {
  const health = healthOf(states)
  const silent = nodeNames.filter((name) => states.get(name).cluster === undefined)
  if (![...states.values()].some(({ isReached }) => isReached)) return []
  if (leaderOf(states) === undefined || health?.verdict === 'unavailable') return silent
  // A node may still vote although SSM cannot reach it.
  const failing = (health?.findings ?? []).filter(({ kind }) => failures.includes(kind))
  return failing.map(({ member }) => nameOfMember(member))
}

/** Resolves to the reason why the cluster needs this node; undefined if it does not. */
async function obstacleOf(commands, outputs, name, states) {
  // Without its SSM agent, a node's /canstop is out of reach. The leader's report of the health then decides.
  const { verdict, failuresTolerated } = healthOf(states) ?? {}
  if (!states.get(name).isReached && verdict === 'healthy' && failuresTolerated > 0) return undefined
  const { ok, text } = (await runOnNodes(commands, outputs, [name], healthLine('canstop'))).get(name)
  return ok ? undefined : text.replace(/\s*curl: \(22\).*/s, '')
}

/**
 * Resolves to the one of these nodes that is to stop next: a sick one first, and the leader last, so that the leadership
 * moves only once. It waits while the cluster needs that node, as it does until the node before has caught up.
 */
export async function nextToStop(commands, outputs, names, ignoresHealth) {
  const deadline = Date.now() + waitMs
  let said
  for (let pollMs = 1_000; ; pollMs = Math.min(2 * pollMs, pollMsMax)) {
    const states = await askNodes(commands, outputs)
    const sick = sickNodesIn(states).find((name) => names.includes(name))
    if (sick !== undefined && !commands.isDry) return sick
    const name = names.find((one) => one !== leaderOf(states)) ?? names[0]
    const obstacle = ignoresHealth ? undefined : await obstacleOf(commands, outputs, name, states)
    if (obstacle === undefined) return name
    if (Date.now() > deadline)
      throw new DeployError(`${name} is not replaced, because the cluster needs it: ${obstacle}\n${override}`)
    if (obstacle !== said) console.log(`Waiting until the cluster can do without ${name}: ${obstacle}`)
    said = obstacle
    await sleep(pollMs)
  }
}

/** Throws unless the cluster can do without all of these nodes at once. */
export async function checkStop(commands, outputs, names) {
  const states = await askNodes(commands, outputs)
  const sick = sickNodesIn(states)
  const [name, ...others] = commands.isDry ? names.slice(0, 1) : names.filter((one) => !sick.includes(one))
  if (name === undefined) return
  const obstacle =
    others.length > 0
      ? `${others.join(' and ')} would stop at the same time.`
      : await obstacleOf(commands, outputs, name, states)
  if (obstacle !== undefined)
    throw new DeployError(`Nothing was changed, because the cluster needs ${name}: ${obstacle}\n${override}`)
}
