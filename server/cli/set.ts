// `varve set <key> <value>`: stores a value.
import { Command } from 'commander'
import type { ClientFlags } from './support/address.ts'
import { addClientFlags, withClient } from './support/address.ts'
import { writeDirectly } from './support/direct-write.ts'
import { examples, print, printJson } from './support/output.ts'

export const setCommand = (): Command =>
  addClientFlags(new Command('set'))
    .description('store a value under a key')
    .argument('<key>')
    .argument('<value>')
    .addHelpText(
      'after',
      examples(
        'varve set hello world',
        'varve set user:1 \'{"name":"Ada"}\' --json',
        'varve set flag -- --yes        # write -- before a value that begins with a dash'
      )
    )
    .action((key: string, value: string, flags: ClientFlags) =>
      withClient(flags, async (client) => {
        await writeDirectly(client, 'SET', key, value)
        if (flags.json) printJson({ ok: true, key })
        else print('OK')
      })
    )
