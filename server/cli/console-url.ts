// `varve console-url`: prints the URL of the console of a running server.

import { Command } from 'commander'
import { addClientFlags, type ClientFlags, withClient } from '../tooling/connection/address.ts'
import { textIn } from '../tooling/connection/replies.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'

export const consoleUrlCommand = (): Command =>
  addClientFlags(new Command('console-url'))
    .description("print the URL of a server's console, which has a token if the server has no users")
    .addHelpText('after', examples('varve console-url', 'varve console-url --json'))
    .action((flags: ClientFlags) =>
      withClient(flags, async (wire) => {
        const url = textIn(await wire.call('VARVE.CONSOLE')) ?? ''
        if (flags.json) printJson({ url })
        else print(url)
      })
    )
