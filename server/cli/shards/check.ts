// `varve shards check` lets all members count the requests that shards would refuse or divide, and adds up their counts. It renews the
// counting every second, so that it ends soon after the command, however that ends.
import { setTimeout as sleep } from 'node:timers/promises'
import { Command } from 'commander'
import { durationMs } from '../../base/config/readers.ts'
import { endpointText } from '../../base/net/addresses.ts'
import {
  addExample,
  type CrossSlotCount,
  type CrossSlotReport,
  type Obstacle,
  uniqueIndexText
} from '../../base/topology/shards/cross-slots.ts'
import { addClientFlags, type ClientFlags, targetOf, withTarget } from '../../tooling/connection/address.ts'
import { askState } from '../../tooling/connection/cluster-state.ts'
import { targetOfMember } from '../../tooling/connection/shards.ts'
import { isReplyError, type Target, type Wire } from '../../tooling/connection/wire.ts'
import { parseDuration } from '../../tooling/local/duration.ts'
import { exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { alignedRows, examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'
import { request } from './requests.ts'

interface Watched {
  readonly name: string
  readonly target: Target
  /** By their id. A restart of the member begins a new one. */
  readonly reports: Map<string, CrossSlotReport>
  /** The counts of an earlier check, from which this one has to start. */
  before?: CrossSlotReport
  /** Why some of its requests may be missing. */
  gap?: string
}

const advice: Readonly<Record<Obstacle, string>> = {
  slots: 'These fail with CROSSSLOT. Divide them, or give their keys one hash tag, as in {user:7}:cart.',
  undeclared: 'These scripts declare none of their keys, and would run in the wrong shard. Pass the keys in KEYS.',
  noCluster: 'Shards refuse these scripts, because they have the flag no-cluster.',
  noEpoch: 'These conditions fail with NOEPOCH. Upgrade varve/client, and pass { sequence, epoch } from getEntry.',
  sequence: 'These feeds resume from a sequence, but each shard has its own. Resume from feed.token.',
  sentinel: 'Shards refuse Sentinel. Switch these clients to their cluster mode.',
  notAlone: 'These query or declare indexes, which fails with CROSSSLOT there. Send such commands by themselves.',
  oneShard: 'Note: these cover only one shard, and call() of varve/client refuses them.',
  divided: 'Note: this version of varve/client divides these among the shards. Other clients have to do so themselves.'
}

/** A server cannot tell whether the client of such a request will send it to all shards. */
const isNote = ({ cause }: CrossSlotCount): boolean => cause === 'oneShard' || cause === 'divided'

const pollMs = 1_000
const renewedSeconds = 10

export const checkSubcommand = (): Command =>
  addClientFlags(new Command('check'))
    .description('watch the traffic for requests that shards would refuse; exit code 1 if there are any')
    .option('--duration <time>', 'how long to watch; Ctrl-C ends it early', parseDuration, '1m')
    .addHelpText('after', examples('varve shards check', 'varve shards check --duration 24h --json'))
    .action(async (flags: ClientFlags & { readonly duration: string }) => {
      const members = await membersAt(await targetOf(flags))
      if (!flags.json)
        say(
          `Watching the requests to ${members.length === 1 ? 'the server' : `${members.length} members`} for ${flags.duration}.`
        )
      const seconds = Math.round((await watch(members, durationMs(flags.duration))) / 1_000)
      const totals = totalsOf(members)
      const commands = totals.filter((total) => !isNote(total))
      const notes = totals.filter(isNote)
      const gaps = members.flatMap(({ name, gap }) => (gap === undefined ? [] : { member: name, reason: gap }))
      const uniqueIndexes = [...(members[0]?.reports.values() ?? [])].at(-1)?.uniqueIndexes ?? []
      const ok = commands.length + gaps.length + uniqueIndexes.length === 0
      if (flags.json) printJson({ ok, seconds, commands, notes, gaps, uniqueIndexes })
      else
        print(
          [
            ...(commands.length === 0 ? [`No request of these ${seconds} s is sure to fail with shards.`] : []),
            ...sectionsOf(totals)
          ].join('\n\n')
        )
      const faults = gaps.map(({ member, reason }) => `Requests to member ${member} may be missing. ${reason}`)
      faults.push(...uniqueIndexes.map(uniqueIndexText))
      if (commands.length > 0)
        faults.push('Some requests would fail with shards. Change them before "varve shards init".')
      if (faults.length > 0) throw exit(exitCodes.failed, faults.join('\n'))
    })

const renew = async (wire: Wire): Promise<CrossSlotReport> =>
  (await request(wire, 'CHECK', renewedSeconds)) as CrossSlotReport

function membersAt(target: Target): Promise<Watched[]> {
  return withTarget(target, async (wire) => {
    // A refusal ends the command before it waits.
    const before = await renew(wire)
    const state = await askState(wire).catch((error: unknown) => {
      // A stand-alone server has no members.
      if (!isReplyError(error) || error.word !== 'ERR') throw error
    })
    const others = (state?.members ?? []).filter(({ name }) => name !== state?.member)
    return [
      { name: state?.member ?? endpointText(target), target, before },
      ...others.map((member) => ({ name: member.name, target: targetOfMember(member, target) }))
    ].map((member) => ({ ...member, reports: new Map() }))
  })
}

/** Returns the time that has passed. */
async function watch(members: readonly Watched[], ms: number): Promise<number> {
  const progress = new Progress('check')
  const ending = new AbortController()
  const end = (): void => ending.abort()
  const follow = async (member: Watched): Promise<void> => {
    while (!ending.signal.aborted) {
      await poll(member)
      await sleep(pollMs, undefined, { signal: ending.signal }).catch(() => undefined)
      progress.update({ done: Math.min(progress.elapsedMs, ms), total: ms })
    }
    // Only a poll that begins after the end has all requests.
    await poll(member)
  }
  const timer = setTimeout(end, ms)
  process.once('SIGINT', end)
  await Promise.all(members.map(follow))
  process.off('SIGINT', end)
  clearTimeout(timer)
  progress.end()
  return Math.min(progress.elapsedMs, ms)
}

async function poll(member: Watched): Promise<void> {
  try {
    const report = await withTarget(member.target, renew)
    member.before ??= report
    member.reports.set(report.id, report)
    if (report.id !== member.before.id) member.gap ??= 'Its counting was interrupted.'
  } catch (error) {
    member.gap ??= messageOf(error)
  }
}

function totalsOf(members: readonly Watched[]): CrossSlotCount[] {
  const totals = new Map<string, CrossSlotCount>()
  for (const { reports, before } of members) {
    for (const { id, commands } of reports.values()) {
      for (const { command, cause, count, examples } of commands) {
        const earlier =
          id === before?.id ? before.commands.find((one) => one.command === command && one.cause === cause) : undefined
        const total: CrossSlotCount = totals.get(`${command} ${cause}`) ?? { command, cause, count: 0, examples: [] }
        total.count += count - (earlier?.count ?? 0)
        for (const keys of examples) addExample(total, keys)
        if (total.count > 0) totals.set(`${command} ${cause}`, total)
      }
    }
  }
  return [...totals.values()].sort((a, b) => b.count - a.count)
}

const sectionsOf = (totals: readonly CrossSlotCount[]): string[] =>
  Object.entries(advice).flatMap(([obstacle, text]) => {
    const commands = totals.filter(({ cause }) => cause === obstacle)
    return commands.length === 0 ? [] : `${text}\n${tableOf(commands)}`
  })

function tableOf(commands: readonly CrossSlotCount[]): string {
  const rows = commands.flatMap(({ command, count, examples }) =>
    examples.map((keys, i) => [i === 0 ? command : '', i === 0 ? String(count) : '', keys.join(' and ')])
  )
  return alignedRows([['command', 'requests', 'example keys'], ...rows]).join('\n')
}
