// `varve function load|list|delete`: manages the libraries of Lua functions of a server, or of all shards of its cluster.
import { createHash } from 'node:crypto'
import { Command } from 'commander'
import { readTextFile } from '../base/config/text-file.ts'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { bytesIn, itemsIn, mapIn } from '../tooling/connection/replies.ts'
import { changeEverywhere, listEverywhere } from '../tooling/connection/shard-settings.ts'
import { isReplyError, type Wire } from '../tooling/connection/wire.ts'
import { exit, exitCodes, messageOf } from '../tooling/terminal/exit.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'

export const functionCommand = (): Command =>
  new Command('function')
    .description('manage the libraries of Lua functions of a server')
    .addHelpText('after', examples('varve function load counters.lua', 'varve function list'))
    .addCommand(loadSubcommand())
    .addCommand(listSubcommand())
    .addCommand(deleteSubcommand())

const loadSubcommand = (): Command =>
  addClientFlags(new Command('load'))
    .description('store a library, or replace the one with its name')
    .argument('<file>', 'Lua code that begins with "#!lua name=<library>"')
    .addHelpText('after', examples('varve function load counters.lua --user root'))
    .action(async (file: string, flags: ClientFlags) => {
      const code = codeIn(file)
      let library = ''
      const { fields } = await changeEverywhere(flags, async (wire) => {
        library = String(await wire.call('FUNCTION', 'LOAD', 'REPLACE', code))
      })
      if (flags.json) printJson({ ok: true, library, ...fields })
      else print(`${library} is loaded`)
    })

function codeIn(file: string): string {
  try {
    return readTextFile(file).replaceAll('\r\n', '\n')
  } catch (error) {
    throw exit(exitCodes.usage, `${file} cannot be read: ${messageOf(error)}.`)
  }
}

const listSubcommand = (): Command =>
  addClientFlags(new Command('list'))
    .description('print the libraries, each with a digest of its code and with its functions')
    .addHelpText('after', examples('varve function list', 'varve function list --json'))
    .action((flags: ClientFlags) =>
      listEverywhere(flags, librariesAt, ({ name, digest, functions }) => [name, digest, ...functions].join(' '))
    )

async function librariesAt(wire: Wire): Promise<{ name: string; digest: string; functions: string[] }[]> {
  return itemsIn(await wire.call('FUNCTION', 'LIST', 'WITHCODE'))
    .map(mapIn)
    .map((library) => ({
      name: String(library.get('library_name')),
      digest: createHash('sha256')
        .update(bytesIn(library.get('library_code')) ?? '')
        .digest('hex')
        .slice(0, 12),
      functions: itemsIn(library.get('functions')).map((each) => String(mapIn(each).get('name')))
    }))
}

const deleteSubcommand = (): Command =>
  addClientFlags(new Command('delete'))
    .description('remove a library; exit code 1 if the library does not exist')
    .argument('<library>')
    .addHelpText('after', examples('varve function delete counters --user root'))
    .action(async (library: string, flags: ClientFlags) => {
      const { isChanged, fields } = await changeEverywhere(flags, (wire) =>
        wire.call('FUNCTION', 'DELETE', library).catch((error: unknown) => {
          if (isReplyError(error) && error.message.includes('Library not found')) return false
          throw error
        })
      )
      if (flags.json) printJson({ ok: isChanged, library, ...fields })
      else if (isChanged) print(`${library} is removed`)
      else throw exit(exitCodes.failed, `There is no library ${library}.`)
      if (!isChanged) process.exitCode = exitCodes.failed
    })
