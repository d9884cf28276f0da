// `varve user add|list|del`: manages the users of a server, or of all shards. Passwords come from a prompt or
// stdin, never from arguments.
import { Command, InvalidArgumentError, Option } from 'commander'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { newPassword } from '../tooling/connection/password.ts'
import { itemsIn, mapIn, textIn } from '../tooling/connection/replies.ts'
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
  readonly role?: (typeof roles)[number]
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

/** Releases up to 0.8.0 take these in the same sense. */
const roleRules = { none: [], read: ['+@read'], write: ['+@read', '+@write'], admin: ['+@all'] } as const

const namesKeys = ({ prefix, readPrefix, writePrefix }: AddFlags): boolean =>
  (prefix ?? readPrefix ?? writePrefix) !== undefined

const ofPubsub = /^(@all|@pubsub|pubsub(\|.+)?|[ps]?(un)?subscribe|s?publish)$/i

function withDefaults(flags: AddFlags): AddFlags {
  const prefix = flags.prefix ?? (namesKeys(flags) ? [] : [''])
  const hasChannels = flags.role !== 'none' || flags.allow?.some((name) => ofPubsub.test(name))
  return { role: 'read', channel: hasChannels ? prefix : [], ...flags, prefix }
}

/** The rules that replace what the flags name. `before` are the user's rules for commands. */
function rulesOf(flags: AddFlags, before: readonly string[]): string[] {
  const { role, prefix = [], readPrefix = [], writePrefix = [], channel, allow = [], deny } = flags
  const denied = deny === undefined ? before.filter((rule) => /^-(?!@(all|read|write|admin)$)/.test(rule)) : []
  return [
    ...(namesKeys(flags) ? ['resetkeys'] : []),
    ...prefix.map((text) => `~${text}*`),
    ...readPrefix.map((text) => `%R~${text}*`),
    ...writePrefix.map((text) => `%W~${text}*`),
    ...(channel === undefined ? [] : ['resetchannels', ...channel.map((text) => `&${text}*`)]),
    // `+@all` ends the earlier rules, and `-@read` leaves the role none. `-@all` would also forbid pub/sub.
    ...(role === undefined ? [] : ['+@all', '-@read', ...roleRules[role], ...denied]),
    ...allow.map((name) => `+${name}`),
    ...(deny ?? []).map((name) => `-${name}`)
  ]
}

interface StoredUser {
  readonly state: 'on' | 'off'
  /** The rules for keys and channels. */
  readonly grants: readonly string[]
  readonly commands: readonly string[]
}

async function userAt(wire: Wire, name: string): Promise<StoredUser | undefined> {
  const reply = await wire.call('ACL', 'GETUSER', name)
  if (reply === null) return undefined
  const user = mapIn(reply)
  const states = itemsIn(user.get('flags') ?? []).map(textIn)
  // A server without users describes its guests as a user without a password.
  if (states.includes('nopass')) return undefined
  const rulesIn = (field: string): string[] => textIn(user.get(field))?.match(/[^ ]+/g) ?? []
  const grants = [...rulesIn('keys'), ...rulesIn('channels')]
  return { state: states.includes('on') ? 'on' : 'off', grants, commands: rulesIn('commands') }
}

/** All rules but the password. A shard that lacks the user takes that of another one, because the defaults may allow more. */
function changeOf(flags: AddFlags, own: StoredUser | undefined, other: StoredUser | undefined): string[] {
  if (own !== undefined) return ['resetpass', ...rulesOf(flags, own.commands)]
  if (other === undefined) return ['reset', 'on', ...rulesOf(withDefaults(flags), [])]
  return ['reset', other.state, ...other.grants, ...other.commands, ...rulesOf(flags, other.commands)]
}

async function add(name: string, flags: AddFlags): Promise<void> {
  if (/\s/.test(name)) throw exit(exitCodes.usage, 'The name of a user must not contain spaces.')
  const password = await newPassword(name)
  let before: StoredUser | undefined
  const find = async (wire: Wire): Promise<StoredUser | undefined> => {
    const own = await userAt(wire, name)
    before ??= own
    return own
  }
  const { fields } = await changeEverywhere(
    flags,
    async (wire) => wire.call('ACL', 'SETUSER', name, ...changeOf(flags, await find(wire), before), `>${password}`),
    find
  )
  const { role } = before === undefined ? withDefaults(flags) : flags
  if (flags.json) return printJson({ ok: true, user: name, role, ...fields })
  if (role !== undefined)
    print(role === 'none' ? `${name} is stored without a role` : `${name} may ${role} from now on`)
  if (before !== undefined) print(`${name} has a new password, and keeps the permissions that no flag has named`)
  if (before?.state === 'off') print(`${name} is turned off. To let it log in, send: ACL SETUSER ${name} on`)
}

const addSubcommand = (): Command =>
  addClientFlags(new Command('add'))
    .description(
      'add a user, or give one a new password, which changes only the permissions that flags name; the password comes from a prompt or stdin'
    )
    .argument('<name>')
    .addOption(new Option('--role <role>', 'what the user may do (default for a new user: read)').choices([...roles]))
    .option(
      '--prefix <text>',
      'allow only keys with this prefix; may be repeated (default for a new user: all keys)',
      collectPrefix
    )
    .option('--read-prefix <text>', 'like --prefix, but the keys may only be read', collectPrefix)
    .option('--write-prefix <text>', 'like --prefix, but the keys may only be written', collectPrefix)
    .option('--allow <name>', 'add a command or an @category to the role; may be repeated', collect)
    .option('--deny <name>', 'forbid a command or an @category; may be repeated', collect)
    .option(
      '--channel <text>',
      'allow only channels with this prefix; may be repeated (default for a new user: those of --prefix, or all if it has all keys; none with --role none, unless --allow names a command of pub/sub)',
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
    .action(add)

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
