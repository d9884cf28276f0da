// `varve set <key> <value>`: stores a value.
import { Command, InvalidArgumentError } from 'commander'
import { durationMs } from '../base/config/readers.ts'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { writeDirectly } from '../tooling/connection/direct-write.ts'
import { withOwner } from '../tooling/connection/shard-routing.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'

interface SetFlags extends ClientFlags {
  /** In milliseconds. */
  readonly ttl?: number
}

export const setCommand = (): Command =>
  addClientFlags(new Command('set'))
    .description('store a value under a key')
    .argument('<key>')
    .argument('<value>')
    .option('--ttl <duration>', 'the key expires after so many seconds, or after 500ms, 30m, 6h or 7d', parseTtl)
    .addHelpText(
      'after',
      examples(
        'varve set hello world',
        'varve set user:1 \'{"name":"Ada"}\' --json',
        'varve set session:1 ada --ttl 30m',
        'varve set hello world -h 10.0.1.10 -p 9000 --db 2',
        'varve set flag -- --yes        # write -- before a value that begins with a dash'
      )
    )
    .action((key: string, value: string, flags: SetFlags) =>
      withOwner(flags, async (client) => {
        await writeDirectly(client, 'SET', key, value, ...(flags.ttl === undefined ? [] : ['PX', flags.ttl]))
        if (flags.json) printJson({ ok: true, key })
        else print('OK')
      })
    )

function parseTtl(text: string): number {
  const ms = /^\d+ms$/.test(text) ? Number.parseInt(text, 10) : durationMs(/^\d+$/.test(text) ? `${text}s` : text)
  if (Number.isSafeInteger(ms) && ms > 0) return ms
  throw new InvalidArgumentError(
    'It must be a whole number above 0: seconds, or with one of the units ms, s, m, h and d.'
  )
}
