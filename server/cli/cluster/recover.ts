// `varve cluster recover <dir> [others...]`: continues a cluster that has lost its majority.

import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { Command } from 'commander'
import type { Recovered } from '../../cluster/member/recovery/recover.ts'
import { recordAt } from '../../cluster/shards/copies/directory.ts'
import { databaseExit } from '../../tooling/local/database-errors.ts'
import { refuseOtherStore } from '../../tooling/local/directory.ts'
import { keyFor } from '../../tooling/local/storage-key.ts'
import { codeOf, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'

interface RecoverFlags {
  readonly dryRun?: boolean
  readonly lost?: string
  readonly json?: boolean
}

export const recoverSubcommand = (): Command =>
  new Command('recover')
    .description('continue a cluster whose majority is lost for good, from stopped survivors; writes may be lost')
    .argument('<dir>', 'data directory of the survivor with the most complete log')
    .argument('[others...]', 'data directories of the other survivors, or copies of them')
    .option('--dry-run', 'check the directories and print the end of the log, but do not recover')
    .option('--lost <members>', 'lost members at whose addresses something else answers, separated by commas')
    .option('--allow-plain', 'with a key: also accept survivors that are not encrypted')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve cluster recover ./data --dry-run', 'varve cluster recover ./data1 ./data2'))
    .action(async (directory: string, others: string[], { dryRun = false, lost, json }: RecoverFlags) => {
      for (const path of [directory, ...others]) await refuseOtherStore(path)
      if (!dryRun) await refuseShard(directory)
      const { recoverCluster } = await import('../../cluster/member/recovery/recover.ts')
      const progress = new Progress('check')
      const recovered = await recoverCluster({
        directory,
        others,
        keyFor,
        lost: lost?.split(',') ?? [],
        clusterId: randomUUID(),
        isDryRun: dryRun,
        user: `${process.env['SUDO_USER'] ?? process.env['USER'] ?? process.env['USERNAME'] ?? 'unknown'}@${hostname()}`,
        timeMs: Date.now(),
        onProgress: (done, total) => progress.update({ done, total, isBytes: true })
      })
        .catch((error: unknown) => {
          throw codeOf(error) === '' ? exit(exitCodes.failed, messageOf(error)) : databaseExit(error)
        })
        .finally(() => progress.end())
      if (json) printJson({ ok: true, dryRun, ...recovered, clusterId: dryRun ? null : recovered.clusterId })
      else printRecovered(recovered, dryRun)
      say('Warning: later acknowledged writes may be missing, and writes that were never acknowledged may appear.')
    })

/** Its log may lack the entries with which it gave slots away, and only the other shards can tell. */
async function refuseShard(directory: string): Promise<void> {
  // The recovery reports a directory that cannot be read.
  if ((await recordAt(directory, await keyFor(directory)).catch(() => undefined)) === undefined) return
  throw exit(
    exitCodes.failed,
    `${directory} belongs to a shard, whose slots may have moved since. Choose the survivor with --dry-run, then run ` +
      `"varve checkpoint ${directory} <target>" and "varve shards rejoin <target>".`
  )
}

function printRecovered({ member, lastIndex, lastTerm, knownMissing, clusterId }: Recovered, isDryRun: boolean): void {
  print(`The log of member ${member} ends with entry ${lastIndex} of term ${lastTerm}. A recovery keeps all of it.`)
  if (knownMissing > 0) print(`At least ${knownMissing} later entries were committed, and are not in it.`)
  if (isDryRun) return
  print(`Member ${member} is the only voter of the new cluster ${clusterId}.`)
  print('Start it, then start the lost nodes with empty data directories. Never start their old directories again.')
}
