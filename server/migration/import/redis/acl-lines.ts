// Turns a line of ACL LIST, or of an ACL file, into the rules of ACL SETUSER. A rule that varve cannot keep is left out
// if it only adds rights. Otherwise the whole user is left out.
import { commandNamed, displayNameOf, withSubcommands } from '../../../base/protocol/description.ts'
import { parseGrant, parseKeyRule } from '../../../core/auth/access.ts'
import { categoriesOf } from '../../../core/auth/categories.ts'
import { allowsAll, asInRedis, type RedisCommand, verdictsOfRedis } from '../../../core/auth/redis-rules.ts'
import { commandRuleIn } from '../../../core/auth/rules.ts'
import { commands } from '../../../core/commands/table.ts'

/** The categories of each command of the source, by names such as `get` and `client|id`. */
export type Catalogue = ReadonlyMap<string, readonly string[]>

export interface LostRule {
  readonly rule: string
  /** A clause without a full stop. */
  readonly reason: string
}

export interface AclUser {
  readonly name: string
  /** As latin1 text. Undefined if the user cannot be imported. */
  readonly rules: readonly string[] | undefined
  readonly lost: readonly LostRule[]
}

const flags = /^(on|off|reset|(all|reset)(keys|channels)|resetpass|(skip-)?sanitize-payload|clearselectors|alldbs)$/
const noPattern = 'varve grants only a prefix or one whole name'

/** `line` is latin1 text. Returns undefined if it describes no user. */
export function userOfLine(line: string, catalogue: Catalogue | undefined): AclUser | undefined {
  // As in Redis, only a space ends a word.
  const [first, name, ...words] = line.replace(/^\t+|\t+$/g, '').match(/\(.*?\)(?![^ ])|[^ ]+/g) ?? []
  if (first !== 'user' || name === undefined) return undefined
  // With this flag the server reads the rules for commands as Redis does, also those of a user without a hash.
  const rules = ['reset', 'sanitize-payload']
  const forCommands = ['-@all']
  const lost: LostRule[] = []
  let needsNoPassword = false
  for (const word of words) {
    // A pattern that ends in a parenthesis has ended its selector early, so the rules before this one may belong to that.
    if (/^[+-].*\)$/.test(word))
      return { name, rules: undefined, lost: [{ rule: word, reason: 'it is not clear where its selector ends' }] }
    const lower = word.toLowerCase()
    const commandRule = commandRuleIn(lower)
    const reason = lossOf(word, catalogue)
    if (/^([>#]|nopass$|reset(pass)?$)/.test(lower)) needsNoPassword = lower === 'nopass'
    if (commandRule !== undefined) forCommands.push(commandRule)
    if (reason !== undefined) lost.push({ rule: word.replace(/(?<=[( ][<>#!])[^ )]+/g, '...'), reason })
    else if (lower === 'nopass') rules.push('resetpass')
    else if (flags.test(lower) || /^[<>#!~%&]/.test(word)) rules.push(word)
    else if (commandRule === undefined) return { name, rules: undefined, lost: [unknownRule(word)] }
  }
  if (needsNoPassword)
    lost.push({ rule: 'nopass', reason: 'every login needs a password, so give it one with ACL SETUSER' })
  return { name, rules: [...rules, ...allowedBy(forCommands, catalogue)], lost }
}

/** Only a word is shown, because the rest may be a password in quotes. */
function unknownRule(word: string): LostRule {
  if (/^(db=[\d,]*|resetdbs)$/i.test(word)) return { rule: word, reason: 'varve cannot limit a user to some databases' }
  return {
    rule: `${/^[a-z-]*/i.exec(word)?.[0]}...`,
    reason: 'varve does not know this rule, which may forbid something'
  }
}

/** Why a rule that adds rights is left out; undefined if it is kept. */
function lossOf(word: string, catalogue: Catalogue | undefined): string | undefined {
  const bytes = Buffer.from(word, 'latin1')
  if (/^\(.*\)$/.test(word)) return 'varve has no selectors'
  if (/^[~%]/.test(word)) return parseKeyRule(bytes) === undefined ? noPattern : undefined
  if (word.startsWith('&')) return parseGrant(bytes.subarray(1)) === undefined ? noPattern : undefined
  if (!word.startsWith('+')) return undefined
  const name = word.slice(1).toLowerCase()
  if (name.startsWith('@')) {
    const isUsed = (own: readonly string[], command: string): boolean =>
      (catalogue?.get(command) ?? own).includes(name.slice(1))
    const hasMembers = withSubcommands(commands).some((each) => isUsed(categoriesOf(each), displayNameOf(each)))
    return name === '@all' || hasMembers ? undefined : 'varve has no command of this category'
  }
  if (commandNamed(commands, name) !== undefined) return undefined
  const container = commandNamed(commands, name.replace(/\|.*/s, ''))
  return container !== undefined && container.subcommands === undefined
    ? 'varve has no rules for a first argument'
    : 'varve does not have this command'
}

/** Rules that name each allowed command. The server finds shorter ones. */
function allowedBy(rules: readonly string[], catalogue: Catalogue | undefined): string[] {
  if (allowsAll(rules)) return ['+@all']
  const verdictOf = verdictsOfRedis(rules)
  // Redis 6 has no categories of subcommands.
  const hasSubcommands = catalogue?.has('acl|list')
  const atSource = (name: string, own: readonly string[]): RedisCommand => {
    if (catalogue === undefined) return asInRedis(name, own)
    const categories = catalogue.get(hasSubcommands ? name : name.replace(/\|.*/, ''))
    return { name, categories: categories ?? [], isForeign: categories === undefined }
  }
  // A rule for a command also concerns its subcommands, which follow it.
  return withSubcommands(commands).map((command) => {
    const name = displayNameOf(command)
    return `${verdictOf(atSource(name, categoriesOf(command))) ? '+' : '-'}${name}`
  })
}
