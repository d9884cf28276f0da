// Translates between the rules for commands that ACL SETUSER takes, and those that a user stores (command-rules.ts).
//
// In ACL SETUSER, no category allows more access to data than in Redis. In the stored form, `+@write` and `+@admin` are
// whole roles, two categories include commands of varve that read or write any value, and every role includes pub/sub:
//
//   given               stored
//   +@write             +@only-write
//   +@read +@write      +@write
//   +@blocking          +@blocking -changes
//   -@all               the role none, and -@pubsub
import { type CommandTable, commandNamed, withSubcommands } from '../../base/protocol/description.ts'
import { includesRole, type Role, roleFor, roles } from './categories.ts'
import { type Commands, canRun, concerns, isAllowing, partialRoleIn, partialRule, roleIn } from './command-rules.ts'

/** The commands that these rules allow only in the stored form. */
const beyondRedis: Readonly<Record<string, readonly string[]>> = {
  '+@keyspace': ['range', 'page', 'changes', 'apply'],
  '+@blocking': ['changes']
}

/** It concerns only commands that need no role, so its position among the rules for roles does not matter. */
const noPubsub = '-@pubsub'

/** Applies a rule of ACL SETUSER. REQUIRES: it is valid, and in lower case. */
export function afterRule(before: Commands, rule: string, table: CommandTable): Commands {
  if (rule === '+@all') return { role: 'admin', rules: [] }
  if (rule === '-@all') {
    // The role none has the commands that need no role. Those that a rule has forbidden stay forbidden.
    const free = withSubcommands(table).filter((command) => roleFor(command) === 'none')
    const rules = before.rules.filter((each) => !isAllowing(each) && free.some((command) => concerns(each, command)))
    return withRule({ role: 'none', rules }, noPubsub)
  }
  const stored = rule === '+@write' ? partialRule('write') : rule === '+@admin' ? partialRule('admin') : rule
  const forbidden = (beyondRedis[rule] ?? []).filter((name) => !canRunNamed(before, name, table))
  return withWholeRoles([stored, ...forbidden.map((name) => `-${name}`)].reduce(withRule, before))
}

function canRunNamed(commands: Commands, name: string, table: CommandTable): boolean {
  const command = commandNamed(table, name)
  return command !== undefined && canRun(commands, command)
}

function withRule({ role, rules }: Commands, rule: string): Commands {
  const named = roleIn(rule)
  // A rule replaces the earlier ones for the same commands, which bounds their number.
  const isReplaced = (each: string): boolean => {
    if (named === undefined) return each.slice(1) === rule.slice(1)
    const partial = partialRoleIn(each)
    const earlier = partial ?? roleIn(each)
    if (isAllowing(rule)) return isAllowing(each) && earlier !== undefined && includesRole(named, earlier)
    return each === rule || (partial !== undefined && includesRole(partial, named))
  }
  const kept = rules.filter((each) => !isReplaced(each))
  if (named === undefined || kept.some((each) => each !== noPubsub)) return { role, rules: [...kept, rule] }
  if (isAllowing(rule)) return { role: includesRole(role, named) ? role : named, rules: kept }
  return { role: includesRole(role, named) ? (roles[roles.indexOf(named) - 1] as Role) : role, rules: kept }
}

/** Replaces a partial role by the whole one if the user has the roles before it, and no later rule has limited them. */
function withWholeRoles(commands: Commands): Commands {
  return (['write', 'admin'] as const).reduce((before, role) => {
    const lastLimit = before.rules.findLastIndex((each) => !isAllowing(each) && each !== noPubsub)
    const unlimited = before.rules.slice(lastLimit + 1)
    const held = [lastLimit === -1 ? before.role : undefined, ...unlimited.map(roleIn)]
    const lower = role === 'write' ? 'read' : 'write'
    const isWhole = unlimited.includes(partialRule(role)) && held.some((each) => each && includesRole(each, lower))
    return isWhole ? withRule(before, `+@${role}`) : before
  }, commands)
}

const rulesOfRole = (role: Role): string[] => roles.slice(1, roles.indexOf(role) + 1).map((each) => `+@${each}`)

function spelt(rule: string): string[] {
  const partial = partialRoleIn(rule)
  if (partial !== undefined) return [`+@${partial}`]
  const role = roleIn(rule)
  return role !== undefined && isAllowing(rule) ? rulesOfRole(role) : [rule]
}

/** The rules of ACL SETUSER that give a new user the same commands. */
export function commandRulesOf(commands: Commands, table: CommandTable): string[] {
  const { role, rules } = commands
  const others = { role, rules: rules.filter((rule) => beyondRedis[rule] === undefined) }
  const further = [...new Set(rules.flatMap((rule) => beyondRedis[rule] ?? []))]
    .filter((name) => canRunNamed(commands, name, table) && !canRunNamed(others, name, table))
    .map((name) => `+${name}`)
  // `-@all` would take pub/sub from a user that has no rule for it. Adding `+@pubsub` would let it observe keys (access.ts).
  const none = rules.some((rule) => rule.slice(1) === '@pubsub') ? '-@all' : '-@read'
  const first = role === 'none' ? [none] : role === 'admin' ? ['+@all'] : rulesOfRole(role)
  return [...first, ...rules.flatMap(spelt), ...further]
}
