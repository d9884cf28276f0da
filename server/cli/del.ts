// `varve del <key>`: deletes a key.
import { Command } from 'commander'
import type { ClientFlags } from './support/address.ts'
import { addClientFlags } from './support/address.ts'
import { writeDirectly } from './support/direct-write.ts'
import { examples, print, printJson } from './support/output.ts'
import { withOwner } from './support/shard-routing.ts'

export const delCommand = (): Command =>
  addClientFlags(new Command('del'))
    .description('delete a key; it is not an error if the key does not exist')
    .argument('<key>')
    .addHelpText('after', examples('varve del hello', 'varve del hello --json'))
    .action((key: string, flags: ClientFlags) =>
      withOwner(flags, key, async (client) => {
        await writeDirectly(client, 'DEL', key)
        if (flags.json) printJson({ ok: true, key })
        else print('OK')
      })
    )
