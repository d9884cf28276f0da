// `varve repair <dir>`: saves the readable part of a damaged data directory and reports what is lost.

import { Command } from 'commander'
import type { DamagedFile, KeyBound, Lost, RepairedCollection } from '../../lib/index.ts'
import { isSubkey } from '../../lib/internal/collections.ts'
import { copying, type JsonFlag } from '../tooling/local/copying.ts'
import { keyFor } from '../tooling/local/storage-key.ts'
import {
  CollectionProgress,
  collectionJson,
  collectionText,
  indexText,
  keyText
} from '../tooling/terminal/damaged-collections.ts'
import { exitCodes } from '../tooling/terminal/exit.ts'
import { entriesOf, examples, plural, print, printJson, say } from '../tooling/terminal/output.ts'

interface RepairFlags extends JsonFlag {
  readonly dryRun?: boolean
}

export const repairCommand = (): Command =>
  new Command('repair')
    .description('save the readable part of a damaged data directory; exit code 4 if data is lost')
    .argument('<dir>', 'data directory that no process has open')
    .option('--dry-run', 'change nothing, only report what would be lost')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve repair ./data --dry-run', 'varve repair ./data'))
    .action(async (dir: string, { dryRun = false, json }: RepairFlags) => {
      const key = await keyFor(dir)
      const repaired = await copying('repair', (lib, options, progress) => {
        const checked = new CollectionProgress(() => progress.end())
        const onCollectionProgress = checked.update
        return lib.repair(dir, { ...options, ...key, dryRun, onCollectionProgress }).finally(() => checked.end())
      })
      if (repaired === undefined) return
      const { ok, files, collections, isLossy, keptIn } = repaired
      if (json) printJson({ ...repaired, files: files.map(withText), collections: collections?.map(collectionJson) })
      else {
        for (const line of [...files.flatMap(linesOf), ...(collections ?? []).map(lineOf)]) print(line)
        for (const one of repaired.indexes ?? [])
          print(`outdated ${indexText(one)}: it is built again after the repair`)
        print(ok ? 'nothing is damaged' : isLossy ? 'some of it is lost' : 'nothing is lost')
      }
      if (keptIn !== undefined)
        say(`The original files are kept in ${keptIn}. Remove that directory when you no longer need it.`)
      if (isLossy) process.exitCode = exitCodes.damaged
    })

function linesOf({ name, error, lost, entriesLost }: DamagedFile): string[] {
  const counted = entriesLost === undefined || entriesLost === 0 ? '' : `, ${entriesLost} of its entries lost`
  return [`damaged  ${name}: ${error}${counted}`, ...new Set(lost.map((one) => `  lost   ${lossText(one)}`))]
}

function lineOf(collection: RepairedCollection): string {
  const { action, size, sizeKept } = collection
  if (collection.type === 'string') {
    const lost = sizeKept === undefined ? 'it would get zeros in place of lost bits' : 'bits may be zero or older'
    return `${(sizeKept === undefined ? 'damaged' : action).padEnd(9)}${collectionText(collection)}: ${lost}`
  }
  if (sizeKept === undefined)
    return `damaged  ${collectionText(collection)}: it would be rebuilt from its readable members`
  const isStream = collection.type === 'stream'
  const countOf = (count: number): string => (isStream ? entriesOf(count) : plural(count, 'member'))
  const doubt = `${isStream ? 'entries, groups and pending entries' : 'members'} may be missing or older`
  const outcome = {
    rebuilt: `it has ${countOf(sizeKept)}, and its head counted ${size}; ${doubt}`,
    removed: `none of its ${countOf(size)} can be read`,
    kept: doubt
  }[action]
  return `${action.padEnd(9)}${collectionText(collection)}: ${outcome}`
}

const isSubkeyBound = (bound: KeyBound | undefined): boolean => bound?.space === 0 && isSubkey(bound.key)

function lossText(lost: Lost): string {
  if (lost.kind === 'writes') {
    const { sequenceFirst, sequenceLast } = lost
    return sequenceLast === undefined
      ? `writes from sequence ${sequenceFirst} on`
      : `writes of sequences ${sequenceFirst} to ${sequenceLast}`
  }
  if (isSubkeyBound(lost.first) && isSubkeyBound(lost.last)) return 'entries of collections'
  const first = lost.first === undefined ? 'from the first key' : `from ${keyText(lost.first.key)}`
  const last = lost.last === undefined ? 'to the last key' : `to ${keyText(lost.last.key)}`
  return lost.kind === 'keys'
    ? `keys ${first} ${last} may be missing or older`
    : `deleted keys ${first} ${last} may exist again`
}

function withText(file: DamagedFile): object {
  const bound = (one: KeyBound | undefined): object | undefined =>
    one && { space: one.space, key: one.key.toString('utf8'), base64: one.key.toString('base64') }
  const lost = file.lost.map((one) =>
    one.kind === 'writes' ? one : { ...one, first: bound(one.first), last: bound(one.last) }
  )
  return { ...file, lost }
}
