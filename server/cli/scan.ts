// `varve scan`: prints the entries of a key range in key order.
import { Command } from 'commander'
import { addClientFlags, type ClientFlags, targetOf, withTarget } from '../tooling/connection/address.ts'
import { summaryOf } from '../tooling/connection/collections.ts'
import {
  jsonEntry,
  type KeyRange,
  pagesOf,
  printable,
  type RangeFlags,
  rangeOf,
  rangeOptions,
  stringsIn
} from '../tooling/connection/range.ts'
import { type AskPage, withPages } from '../tooling/connection/shard-routing.ts'
import type { Wire } from '../tooling/connection/wire.ts'
import { examples, plural, print, say, wrote } from '../tooling/terminal/output.ts'

interface ScanFlags extends ClientFlags, RangeFlags {
  readonly keysOnly?: boolean
  readonly collections?: boolean
}

export function scanCommand(): Command {
  const command = addClientFlags(new Command('scan'))
    .description('print the entries of a key range, one per line: key, tab, value; with --json as JSON lines')
    .option('--reverse', 'in descending key order')
    .option('--keys-only', 'print keys without values')
    .option(
      '--collections',
      'also print the keys of hashes, lists, sets, sorted sets and streams, with their type and size'
    )
    .addHelpText(
      'after',
      examples(
        'varve scan --prefix user: --limit 10',
        'varve scan --from a --to b --keys-only',
        'varve scan --reverse --limit 1 --json'
      )
    )
  for (const option of rangeOptions()) command.addOption(option)
  return command.action(async (flags: ScanFlags) => {
    const target = await targetOf(flags)
    await withTarget(target, (wire) => withPages(wire, target, (askPage) => scan(wire, askPage, flags)))
  })
}

async function scan(wire: Wire, askPage: AskPage, flags: ScanFlags): Promise<void> {
  const keysOnly = flags.keysOnly === true
  const read = (range: KeyRange) => pagesOf(wire, range, keysOnly ? 'keys' : 'values', [], askPage)
  let skipped = 0
  const pages = flags.collections ? read(rangeOf(flags)) : stringsIn(rangeOf(flags), read, () => skipped++)
  for await (const page of pages) {
    const lines = page.map((entry) => {
      if (flags.json) return jsonEntry(entry)
      const key = printable(entry.key)
      if (entry.collection !== undefined && !keysOnly) return `${key}\t(${summaryOf(entry.collection)})`
      return entry.value === undefined ? key : `${key}\t${printable(entry.value)}`
    })
    print(lines.join('\n'))
    await wrote(process.stdout)
  }
  if (skipped > 0) say(`Skipped ${plural(skipped, 'collection')}. Add --collections to list all keys.`)
}
