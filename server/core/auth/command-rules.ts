// Which commands a user may run: those of its role, changed by its rules in order, such as `-@dangerous` or `+client|id`.
//
// These are the stored rules, to which command-changes.ts translates those of ACL SETUSER. `@read`, `@write` and `@admin`
// name roles also among them. With a plus they add the commands of the role and of the roles before it, and with a minus
// they remove those of the role and of the roles after it. The *partial roles* `+@only-write` and `+@only-admin` add only
// the commands of that role itself.
import { type CommandDescription, categories, displayNameOf, type Flag } from '../../base/protocol/description.ts'
import { categoriesOf, includesRole, type Role, roleFor, roles } from './categories.ts'

export interface Commands {
  readonly role: Role
  /** In lower case, each with its sign. */
  readonly rules: readonly string[]
}

export const isAllowing = (rule: string): boolean => rule.startsWith('+')

export const roleIn = (rule: string): Role | undefined =>
  roles.find((role) => role !== 'none' && rule.slice(1) === `@${role}`)

export const partialRule = (role: 'write' | 'admin'): string => `+@only-${role}`

export const partialRoleIn = (rule: string): Role | undefined =>
  rule === '+@only-write' ? 'write' : rule === '+@only-admin' ? 'admin' : undefined

export const isPartialRole = (rule: string): boolean => partialRoleIn(rule) !== undefined

/** Whether the text has the form of a rule. The command that it names need not exist. */
export const isRule = (rule: string): boolean =>
  /^[+-][\w.-]+(\|[\w.-]+)?$/.test(rule) || categories.some((each) => rule === `+@${each}` || rule === `-@${each}`)

export function concerns(rule: string, command: CommandDescription): boolean {
  const role = roleIn(rule)
  const needed = roleFor(command)
  if (role !== undefined)
    return isAllowing(rule) ? needed !== 'none' && includesRole(role, needed) : includesRole(needed, role)
  const partial = partialRoleIn(rule)
  if (partial !== undefined) return needed === partial
  const { sameAs = command } = command
  const name = rule.slice(1)
  if (name.startsWith('@')) return categoriesOf(sameAs).some((category) => name === `@${category}`)
  return `${displayNameOf(sameAs)}|`.startsWith(`${name}|`)
}

const verdicts = new WeakMap<Commands, WeakMap<CommandDescription, boolean>>()

export function canRun(commands: Commands, command: CommandDescription): boolean {
  const { role, rules } = commands
  if (rules.length === 0) return includesRole(role, roleFor(command))
  let known = verdicts.get(commands)
  if (known === undefined) {
    known = new WeakMap()
    verdicts.set(commands, known)
  }
  let verdict = known.get(command)
  if (verdict === undefined) {
    // Commands of administrators that write, such as MIGRATE, also need the other roles.
    const isPartialEnough = !command.flags.includes('write') || roleFor(command) !== 'admin' || readsAndWrites(commands)
    const last = rules.findLast((rule) => concerns(rule, command) && (isPartialEnough || !isPartialRole(rule)))
    verdict = last === undefined ? includesRole(role, roleFor(command)) : isAllowing(last)
    known.set(command, verdict)
  }
  return verdict
}

/** Describes a command of the server for code that cannot see the table of commands, or an action without a command. */
export const standIn = (name: string, ...flags: Flag[]): CommandDescription => ({
  name,
  arity: 1,
  flags,
  group: 'server',
  summary: ''
})

const actions = {
  none: standIn(''),
  read: standIn('', 'read'),
  write: standIn('', 'write'),
  admin: standIn('', 'admin')
}

/** Whether the user may do what needs a role and has no command of its own. After `-@dangerous` it is no admin. */
export const hasRole = (commands: Commands, role: Role): boolean => canRun(commands, actions[role])

const readsAndWrites = (commands: Commands): boolean => hasRole(commands, 'read') && hasRole(commands, 'write')
