// The rules of ACL SETUSER: the subset of Redis's rules that varve supports. Other rules are refused with an error that
// names the supported form.
//
//   on off reset                             allow logins, forbid them, restore the state of a new user
//   >password <password resetpass            add a password, remove one, remove all
//   #sha256 !sha256                          add or remove a password by its SHA-256 in hexadecimal digits
//   ~app:* allkeys resetkeys                 grant keys by prefix (without the star: one key), grant all, revoke all
//   %R~app:* %W~app:* %RW~app:*              grant keys only for reading, only for writing, or for both
//   &news:* allchannels resetchannels        the same for channels
//   +@read +@write +@admin +@all             allow the commands that read, write or administer, or all
//   -@all                                    forbid those three categories and pub/sub
//   -@admin -@write -@read                   lower the role to the one before it
//   +@string -@dangerous +get -client|kill   allow or forbid a category, a command or a subcommand (command-changes.ts)
//   sanitize-payload skip-sanitize-payload   nothing, because RESTORE checks every payload
//   clearselectors alldbs                    nothing, because a user has no selectors, and has all databases
//
// Rules with a hash or a flag about payloads were written by Redis, so those for commands then mean what they mean there
// (redis-rules.ts).
import { setImmediate } from 'node:timers/promises'
import { type CommandTable, commandNamed } from '../../base/protocol/description.ts'
import { refusalNamed } from '../../base/protocol/refusals.ts'
import { type Grant, grantText, keyRuleOf, parseGrant, parseKeyRule } from './access.ts'
import { afterRule, commandRulesOf } from './command-changes.ts'
import { isRule } from './command-rules.ts'
import { hashOf, importedHashOf, isAmong, isImported, newHashing, passwordBytesMax, sha256Of } from './password.ts'
import { afterRedisRules } from './redis-rules.ts'
import type { User } from './user.ts'

type Ruled = { readonly user: User } | { readonly fault: string }

/** Each grant is compared with all earlier ones, so a long list would hold the event loop. */
const rulesPerTurn = 32

export const newUser = (name: string): User => ({
  name,
  isOn: false,
  role: 'none',
  rules: [],
  keys: [],
  channels: [],
  hashing: newHashing(),
  hashes: []
})

/** Applies the rules in order and returns the changed user. It stops at the first invalid rule. */
export async function applyRules(
  user: User,
  rules: readonly Buffer[],
  table: CommandTable = new Map()
): Promise<Ruled> {
  let changed = user
  const isOfRedis = rules.some((rule) => marksOfRedis.test(textOf(rule)))
  const ofRedis = isOfRedis && isBlank(user) ? ['-@all'] : []
  for (const [i, rule] of rules.entries()) {
    if (i % rulesPerTurn === rulesPerTurn - 1) await setImmediate()
    const forCommands = isOfRedis ? commandRuleIn(textOf(rule)) : undefined
    const next =
      forCommands === undefined || textOf(rule) === 'reset'
        ? await applyRule(changed, rule, table)
        : ((categoriesOfRedis.test(forCommands) ? undefined : commandFault(forCommands, table)) ?? changed)
    if (typeof next === 'string') return { fault: next }
    if (forCommands !== undefined) ofRedis.push(forCommands)
    changed = next
  }
  const { role, rules: commandRules } = afterRedisRules(changed, ofRedis, table)
  return { user: { ...changed, role, rules: commandRules } }
}

const textOf = (rule: Buffer): string => rule.toString('latin1', 0, 128).toLowerCase()

const marksOfRedis = /^(#|(skip-)?sanitize-payload$)/
/** All commands, and the categories of types that varve lacks. */
const categoriesOfRedis = /^[+-]@(all|array|bloom|cuckoo|cms|topk|tdigest|timeseries|vectorset)$/

const isBlank = ({ isOn, role, rules, hashes }: User): boolean =>
  !isOn && role === 'none' && rules.length + hashes.length === 0

/** What a rule in lower case says about commands, with a sign; undefined if it says nothing about them. */
export function commandRuleIn(rule: string): string | undefined {
  if (rule === 'allcommands') return '+@all'
  if (rule === 'nocommands' || rule === 'reset') return '-@all'
  return /^[+-]/.test(rule) ? rule : undefined
}

async function applyRule(user: User, rule: Buffer, table: CommandTable): Promise<User | string> {
  const body = rule.subarray(1)
  switch (String.fromCharCode(rule[0] ?? 0)) {
    case '>':
      return addPassword(user, body)
    case '<':
      return removePassword(user, body)
    case '#':
    case '!':
      return changeImported(user, rule)
    case '(':
      return 'varve has no selectors: leave out the rules in parentheses, or make a second user of them'
    case '~':
    case '%':
      return grantKeys(user, rule)
    case '&':
      return grantChannels(user, body)
    case '+':
    case '-':
      return changeCommands(user, textOf(rule), table)
    default:
      return changeState(user, textOf(rule), table)
  }
}

async function addPassword(user: User, password: Buffer): Promise<User | string> {
  if (password.length === 0) return 'a password is not empty: write >password'
  if (password.length > passwordBytesMax) return `a password has at most ${passwordBytesMax} bytes, as a login has`
  return withHash(user, await hashOf(password, user.hashing))
}

const withHash = (user: User, hash: string): User =>
  isAmong(hash, user.hashes) ? user : { ...user, hashes: [...user.hashes, hash] }

function withoutHashes(user: User, gone: readonly string[]): User | undefined {
  const hashes = user.hashes.filter((each) => !isAmong(each, gone))
  return hashes.length < user.hashes.length ? { ...user, hashes } : undefined
}

async function removePassword(user: User, password: Buffer): Promise<User | string> {
  const gone = [await hashOf(password, user.hashing)]
  if (user.hashes.some(isImported)) gone.push(await importedHashOf(sha256Of(password), user.hashing))
  return withoutHashes(user, gone) ?? 'the user has no such password'
}

async function changeImported(user: User, rule: Buffer): Promise<User | string> {
  const [, sign, digits] = /^([#!])([\da-f]{64})$/.exec(rule.toString('latin1', 0, 66)) ?? []
  if (digits === undefined) return 'the hash of a password is its SHA-256, as 64 hexadecimal digits in lower case'
  const hash = await importedHashOf(Buffer.from(digits, 'hex'), user.hashing)
  if (sign === '#') return withHash(user, hash)
  const changed = withoutHashes(user, [hash])
  const advice = 'after its first login, remove a password with <password or resetpass'
  if (changed === undefined) return `the user has no such hash; ${advice}`
  // A hash that was given again after a login stands beside the hash of its password, which a digest cannot identify.
  return changed.hashes.every(isImported) ? changed : `another hash of the user may be of the same password; ${advice}`
}

const grantFault = 'a grant is a prefix with a star at its end, or one whole name: app:* or app:counter'

function withGrant(grants: readonly Grant[], grant: Grant | undefined): readonly Grant[] | string {
  if (grant === undefined) return grantFault
  const { bytes, isExact, only } = grant
  const at = grants.findIndex((each) => each.isExact === isExact && each.bytes.equals(bytes))
  if (at !== -1) return grants[at]?.only === only ? grants : grants.with(at, { bytes, isExact })
  return [...grants, grant]
}

function grantKeys(user: User, rule: Buffer): User | string {
  if (!/^(%[RW]{1,2})?~/i.test(rule.toString('latin1', 0, 4))) return 'a grant of keys begins with ~, %R~, %W~ or %RW~'
  const keys = withGrant(user.keys, parseKeyRule(rule))
  return typeof keys === 'string' ? keys : { ...user, keys }
}

function grantChannels(user: User, text: Buffer): User | string {
  const channels = withGrant(user.channels, parseGrant(text))
  return typeof channels === 'string' ? channels : { ...user, channels }
}

function changeCommands(user: User, rule: string, table: CommandTable): User | string {
  const fault = rule.slice(1) === '@all' ? undefined : commandFault(rule, table)
  if (fault !== undefined) return fault
  const { role, rules } = afterRule(user, rule, table)
  return { ...user, role, rules }
}

function commandFault(rule: string, table: CommandTable): string | undefined {
  const name = rule.slice(1)
  // The rules of a user of Redis may name commands that varve refuses, as `-debug` does.
  if (isRule(rule) && (name.startsWith('@') || (commandNamed(table, name) ?? refusalNamed(name)) !== undefined))
    return undefined
  const shown = /^[!-~]+$/.test(name) ? `'${name}'` : 'this'
  return `${shown} is no command or category; ACL CAT lists the categories, and COMMAND LIST the commands`
}

const all = Buffer.from('*')

function changeState(user: User, rule: string, table: CommandTable): User | string {
  switch (rule) {
    case 'on':
    case 'off':
      return { ...user, isOn: rule === 'on' }
    case 'allcommands':
      return changeCommands(user, '+@all', table)
    case 'nocommands':
      return changeCommands(user, '-@all', table)
    case 'allkeys':
      return grantKeys({ ...user, keys: [] }, Buffer.from('~*'))
    case 'resetkeys':
      return { ...user, keys: [] }
    case 'allchannels':
      return grantChannels({ ...user, channels: [] }, all)
    case 'resetchannels':
      return { ...user, channels: [] }
    case 'resetpass':
      return { ...user, hashes: [] }
    case 'reset':
      return { ...newUser(user.name), hashing: user.hashing }
    case 'sanitize-payload':
    case 'skip-sanitize-payload':
    case 'clearselectors':
    case 'alldbs':
      return user
    case 'nopass':
      return 'every user of varve has a password: write >password'
    default:
      if (rule === 'resetdbs' || rule.startsWith('db='))
        return 'varve cannot limit a user to some databases, as db= does'
      return 'there is no such rule; there are on off >password <password ~key* %R~key* %W~key* &channel* +@category -command'
  }
}

/** The rules that recreate a user, without its passwords. */
export function rulesOf(user: User, table: CommandTable): string[] {
  const { keys, channels, commands } = rulesByKind(user, table)
  return [user.isOn ? 'on' : 'off', ...keys, ...channels, ...commands]
}

export const rulesByKind = (
  user: Pick<User, 'role' | 'rules' | 'keys' | 'channels'>,
  table: CommandTable
): Record<'commands' | 'keys' | 'channels', string[]> => ({
  commands: commandRulesOf(user, table),
  keys: user.keys.map(keyRuleOf),
  channels: user.channels.map((grant) => `&${grantText(grant)}`)
})
