// `varve cluster drain <member>`: ends with 0 once the member can be stopped.
import { Command } from 'commander'
import { addClientFlags, type ClientFlags } from '../../tooling/connection/address.ts'
import { Leader } from '../../tooling/connection/leader.ts'
import { isTemporary, retry, temporaryExit } from '../../tooling/connection/retry.ts'
import { isReplyError, type Wire } from '../../tooling/connection/wire.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { parseCount } from '../backup.ts'

interface DrainFlags extends ClientFlags {
  readonly cancel?: boolean
  readonly wait?: number
}

const retryMs = 250
const handoverMsMax = 30_000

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
      await retry({ timeoutMs: wait * 1_000, pauseMs: retryMs, onWait: say }, () =>
        leader.use((wire) => request(wire, cancel ? [name, 'CANCEL'] : [name]))
      )
      if (!cancel) await handedOver(leader, name)
      if (json) printJson({ ok: true, member: name, drained: !cancel })
      else print(cancel ? `${name} is not drained` : `${name} is drained and can be stopped`)
    })

async function request(wire: Wire, words: readonly string[]): Promise<void> {
  try {
    await wire.call('VARVE.CLUSTER', 'DRAIN', ...words)
  } catch (error) {
    if (!isReplyError(error)) throw temporaryExit('The connection to the leader was lost. Try again.')
    throw isTemporary(error, { isIdempotent: true })
      ? temporaryExit(error.message.replace(`${error.word} `, ''))
      : error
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
