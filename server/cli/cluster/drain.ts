// `varve cluster drain <member>`: ends with 0 once the member can be stopped.
import { setTimeout as sleep } from 'node:timers/promises'
import { Command } from 'commander'
import { parseCount } from '../backup.ts'
import { addClientFlags, type ClientFlags } from '../connection/address.ts'
import { isReplyError, type Wire } from '../connection/wire.ts'
import { exit, exitCodes } from '../terminal/exit.ts'
import { examples, print, printJson, say } from '../terminal/output.ts'
import { Leader } from './leader.ts'

interface DrainFlags extends ClientFlags {
  readonly cancel?: boolean
  readonly wait?: number
}

const retryMs = 250
const handoverMsMax = 30_000
/** The errors that may be gone at the next attempt. */
const temporaryErrors = ['BUSY', 'CLUSTERDOWN', 'READONLY', 'MOVED', 'NOT_LEADER', 'NO_LEADER']

export const drainSubcommand = (): Command =>
  addClientFlags(new Command('drain'))
    .description('prepare a member for a stop; no other one can be drained until it has restarted and caught up')
    .argument('<member>', 'its node.id')
    .option('--wait <seconds>', 'wait this long while another member is drained, down or behind', parseCount)
    .option('--cancel', 'end the drain without a restart')
    .addHelpText(
      'after',
      examples('varve cluster drain 2', 'varve cluster drain 3 --wait 600', 'varve cluster drain 2 --cancel')
    )
    .action(async (name: string, flags: DrainFlags) => {
      const { cancel = false, wait = 0, json } = flags
      const leader = await Leader.find(flags)
      await request(leader, cancel ? [name, 'CANCEL'] : [name], wait * 1_000)
      if (!cancel) await handedOver(leader, name)
      if (json) printJson({ ok: true, member: name, drained: !cancel })
      else print(cancel ? `${name} is not drained` : `${name} is drained and can be stopped`)
    })

async function request(leader: Leader, words: readonly string[], waitMs: number): Promise<void> {
  const endMs = performance.now() + waitMs
  for (let said = ''; ; await sleep(retryMs)) {
    const obstacle = await leader.use((wire) => attempt(wire, words))
    if (obstacle === undefined) return
    if (performance.now() >= endMs) throw exit(exitCodes.failed, obstacle)
    if (obstacle !== said) say(obstacle)
    said = obstacle
  }
}

/** Resolves with the reason if the request should be repeated. */
async function attempt(wire: Wire, words: readonly string[]): Promise<string | undefined> {
  try {
    await wire.call('VARVE.CLUSTER', 'DRAIN', ...words)
    return undefined
  } catch (error) {
    if (!isReplyError(error)) return 'The connection to the leader was lost. Try again.'
    if (temporaryErrors.includes(error.word)) return error.message.replace(`${error.word} `, '')
    throw error
  }
}

function handedOver(leader: Leader, name: string): Promise<void> {
  const endMs = performance.now() + handoverMsMax
  return leader.until((state) => {
    if (state.leader !== name) return true
    if (performance.now() < endMs) return false
    throw exit(exitCodes.failed, `${name} is drained, but no other member has taken over. See "varve cluster status".`)
  })
}
