// `varve del <key>`: deletes a key.
import { Command } from 'commander'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { writeDirectly } from '../tooling/connection/direct-write.ts'
import { withOwner } from '../tooling/connection/shard-routing.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'

export const delCommand = (): Command =>
  addClientFlags(new Command('del'))
    .description('delete a key; it is not an error if the key does not exist')
    .argument('<key>')
    .addHelpText('after', examples('varve del hello', 'varve del hello --json'))
    .action((key: string, flags: ClientFlags) =>
      withOwner(flags, async (client) => {
        await writeDirectly(client, 'DEL', key)
        if (flags.json) printJson({ ok: true, key })
        else print('OK')
      })
    )
