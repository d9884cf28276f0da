// `varve user add|list|del`: manages the users of a server, or of all shards. Passwords come from a prompt or
// stdin, never from arguments.
import { Command, InvalidArgumentError, Option } from 'commander'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { newPassword } from '../tooling/connection/password.ts'
import { itemsIn } from '../tooling/connection/replies.ts'
import { changeEverywhere, listEverywhere } from '../tooling/connection/shard-settings.ts'
import type { Wire } from '../tooling/connection/wire.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'

export const userCommand = (): Command =>
  new Command('user')
    .description('manage the users of a server and their permissions')
    .addHelpText(
      'after',
      examples(
        'varve user add ada --role write --prefix app: --user root < password.txt',
        'varve user list --user root',
        'varve user del ada --user root'
      )
    )
    .addCommand(addSubcommand())
    .addCommand(listSubcommand())
    .addCommand(delSubcommand())

const roles = ['none', 'read', 'write', 'admin'] as const

interface AddFlags extends ClientFlags {
  readonly role: (typeof roles)[number]
  readonly prefix?: readonly string[]
  readonly readPrefix?: readonly string[]
  readonly writePrefix?: readonly string[]
  readonly allow?: readonly string[]
  readonly deny?: readonly string[]
  readonly channel?: readonly string[]
}

const collectPrefix = (value: string, before: readonly string[] = []): string[] => {
  if (/[\s*?[\]]/.test(value))
    throw new InvalidArgumentError('It must be a plain prefix, without spaces or the characters * ? [ ].')
  return [...before, value]
}

const collect = (value: string, before: readonly string[] = []): string[] => [...before, value]

function rulesOf({
  role,
  prefix,
  readPrefix = [],
  writePrefix = [],
  channel = [''],
  allow = [],
  deny = []
}: AddFlags): string[] {
  const whole = prefix ?? (readPrefix.length + writePrefix.length === 0 ? [''] : [])
  return [
    ...whole.map((text) => `~${text}*`),
    ...readPrefix.map((text) => `%R~${text}*`),
    ...writePrefix.map((text) => `%W~${text}*`),
    ...channel.map((text) => `&${text}*`),
    role === 'none' ? '-@all' : `+@${role}`,
    ...allow.map((name) => `+${name}`),
    ...deny.map((name) => `-${name}`)
  ]
}

const addSubcommand = (): Command =>
  addClientFlags(new Command('add'))
    .description(
      'add a user, or replace the password, role and permissions of one; the password comes from a prompt or stdin'
    )
    .argument('<name>')
    .addOption(new Option('--role <role>', 'what the user may do').choices([...roles]).default('read'))
    .option('--prefix <text>', 'allow only keys with this prefix; may be repeated (default: all keys)', collectPrefix)
    .option('--read-prefix <text>', 'like --prefix, but the keys may only be read', collectPrefix)
    .option('--write-prefix <text>', 'like --prefix, but the keys may only be written', collectPrefix)
    .option('--allow <name>', 'add a command or an @category to the role; may be repeated', collect)
    .option('--deny <name>', 'forbid a command or an @category; may be repeated', collect)
    .option(
      '--channel <text>',
      'allow only channels with this prefix; may be repeated (default: all channels)',
      collectPrefix
    )
    .addHelpText(
      'after',
      examples(
        'varve user add ada --user root',
        'varve user add app --role write --prefix app: --prefix shared: --user root < password.txt',
        'varve user add web --role write --deny @dangerous --prefix web: --read-prefix shared: --user root < password.txt'
      )
    )
    .action(async (name: string, flags: AddFlags) => {
      if (/\s/.test(name)) throw exit(exitCodes.usage, 'The name of a user must not contain spaces.')
      const password = await newPassword(name)
      const rules = ['reset', 'on', `>${password}`, ...rulesOf(flags)]
      const { fields } = await changeEverywhere(flags, (wire) => wire.call('ACL', 'SETUSER', name, ...rules))
      if (flags.json) printJson({ ok: true, user: name, role: flags.role, ...fields })
      else print(flags.role === 'none' ? `${name} is stored without a role` : `${name} may ${flags.role} from now on`)
    })

const listSubcommand = (): Command =>
  addClientFlags(new Command('list'))
    .description('print the users and their permissions, without passwords')
    .addHelpText('after', examples('varve user list --user root', 'varve user list --user root --json'))
    .action((flags: ClientFlags) => listEverywhere(flags, usersAt, ({ name, rules }) => [name, ...rules].join(' ')))

async function usersAt(wire: Wire): Promise<{ name: string; rules: string[] }[]> {
  const lines = itemsIn(await wire.call('ACL', 'LIST')).map((line) => String(line).split(' '))
  return lines.map(([, name = '', ...words]) => ({ name, rules: words.filter((word) => !/^[#>]/.test(word)) }))
}

const delSubcommand = (): Command =>
  addClientFlags(new Command('del'))
    .description('remove a user; exit code 1 if the user does not exist')
    .argument('<name>')
    .addHelpText('after', examples('varve user del ada --user root'))
    .action(async (name: string, flags: ClientFlags) => {
      const remove = async (wire: Wire) => (await wire.call('ACL', 'DELUSER', name)) === 1
      const { isChanged, fields } = await changeEverywhere(flags, remove)
      if (flags.json) printJson({ ok: isChanged, user: name, ...fields })
      else if (isChanged) print(`${name} is removed`)
      else throw exit(exitCodes.failed, `There is no user ${name}.`)
      if (!isChanged) process.exitCode = exitCodes.failed
    })
