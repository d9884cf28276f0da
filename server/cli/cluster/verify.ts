// `varve cluster verify` compares the digests of all members at one index of the log.
import { setTimeout as sleep } from 'node:timers/promises'
import { Command } from 'commander'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { MemberDigest } from '../../base/topology/verification.ts'
import { addClientFlags, type ClientFlags, withClient } from '../../tooling/connection/address.ts'
import { Leader } from '../../tooling/connection/leader.ts'
import { itemsIn, mapIn, textIn } from '../../tooling/connection/replies.ts'
import { mapAt } from '../../tooling/connection/shards.ts'
import type { Wire } from '../../tooling/connection/wire.ts'
import { type Exit, exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'

const pollMs = 200
const shownDigits = 16

export const verifySubcommand = (): Command =>
  addClientFlags(new Command('verify'))
    .description('check that all members hold the same data, while the cluster serves; exit code 4 if they do not')
    .addHelpText('after', examples('varve cluster verify --json'))
    .action(async (flags: ClientFlags) => {
      const run = textIn(await (await Leader.find(flags)).call('VERIFY')) ?? ''
      const members = await withClient(flags, async (wire) => {
        const shards = (await mapAt(wire).catch(() => undefined))?.map.shards ?? []
        if (shards.length > 1) say(`Only this one of ${shards.length} shards is checked. Run the command for each.`)
        return digestsOf(wire, run)
      })
      const fault = faultOf(members)
      if (flags.json) printJson({ ok: fault === undefined, members })
      else for (const member of members) print(lineOf(member))
      if (fault !== undefined) throw fault
      if (!flags.json) print(`all ${members.length} members hold the same data at index ${members[0]?.index}`)
    })

async function digestsOf(wire: Wire, run: string): Promise<readonly MemberDigest[]> {
  const progress = new Progress('verify')
  try {
    for (; ; await sleep(pollMs)) {
      const members = itemsIn(await wire.call('VARVE.CLUSTER', 'DIGESTS', run)).map(digestIn)
      const running = members.filter(({ state }) => state === 'running')
      if (running.length === 0) return members
      const count = Math.min(...running.map(({ entries }) => entries))
      progress.update({ done: count, total: undefined, count })
    }
  } finally {
    progress.end()
  }
}

function digestIn(reply: ReplyValue): MemberDigest {
  const fields = [...mapIn(reply)].map(([name, value]) => [name, typeof value === 'number' ? value : textIn(value)])
  return Object.fromEntries(fields) as MemberDigest
}

const lineOf = ({ name, state, entries, digest, error }: MemberDigest): string =>
  digest === undefined ? `${name}  ${state}: ${error}` : `${name}  ${digest.slice(0, shownDigits)}  ${entries} entries`

/** Returns undefined if every member has the same digest. */
export function faultOf(members: readonly MemberDigest[]): Exit | undefined {
  const namesOf = (some: readonly MemberDigest[]): string => some.map(({ name }) => name).join(', ')
  const inState = (state: MemberDigest['state']) => members.filter((member) => member.state === state)
  const done = inState('done')
  if (new Set(done.map(({ digest }) => digest)).size > 1) {
    const odd = done.filter((one) => 2 * done.filter(({ digest }) => digest === one.digest).length <= members.length)
    const sentence =
      odd.length === done.length
        ? 'The members hold different data, and no majority agrees. Export the data of each and compare them.'
        : `The data differ from those of the majority on: ${namesOf(odd)}. See "varve cluster replace --help".`
    return exit(exitCodes.damaged, sentence)
  }
  const damaged = inState('damaged')
  if (damaged.length > 0)
    return exit(
      exitCodes.damaged,
      `A table is damaged on: ${namesOf(damaged)}. It is being replaced; verify again later.`
    )
  if (done.length === members.length) return undefined
  return exit(
    exitCodes.failed,
    `There is no digest of: ${namesOf(inState('failed'))}. Remove the cause and verify again.`
  )
}
