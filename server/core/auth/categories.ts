// The ACL categories of Redis, and the role that a command needs. Both follow from the description of the command, so the
// rules of a user also cover commands that are added later.
import type { Category, CommandDescription, CommandGroup, Flag } from '../../base/protocol/description.ts'
import { categories } from '../../base/protocol/description.ts'

export const roles = ['none', 'read', 'write', 'admin'] as const
export type Role = (typeof roles)[number]

export const includesRole = (role: Role, wanted: Role): boolean => roles.indexOf(role) >= roles.indexOf(wanted)

export function roleFor({ flags }: CommandDescription): Role {
  if (flags.includes('admin')) return 'admin'
  if (flags.includes('write')) return 'write'
  return flags.includes('read') || flags.includes('script') ? 'read' : 'none'
}

const groupCategories: Readonly<Record<CommandGroup, Category | undefined>> = {
  generic: 'keyspace',
  string: 'string',
  bitmap: 'bitmap',
  hash: 'hash',
  list: 'list',
  set: 'set',
  'sorted-set': 'sortedset',
  stream: 'stream',
  geo: 'geo',
  hyperloglog: 'hyperloglog',
  json: 'json',
  search: 'search',
  connection: 'connection',
  transactions: 'transaction',
  scripting: 'scripting',
  varve: 'varve',
  // The flag decides, because PUBSUB HELP is not in the category.
  pubsub: undefined,
  server: undefined,
  cluster: undefined
}

export function categoriesOf(command: CommandDescription): Category[] {
  const { flags, group, category = groupCategories[group], subcommands, rangesIn, arity } = command
  const has = (flag: Flag): boolean => flags.includes(flag)
  const derived: Partial<Record<Category, boolean>> = {
    keyspace: rangesIn !== undefined,
    read: has('read') && !has('script'),
    write: has('write'),
    pubsub: has('pubsub'),
    admin: has('admin'),
    fast: has('fast'),
    slow: !has('fast'),
    blocking: has('blocking'),
    dangerous: has('dangerous') || has('admin')
  }
  const isOnlyContainer = subcommands !== undefined && arity === -2
  return categories.filter((each) => derived[each] === true || ([category].flat().includes(each) && !isOnlyContainer))
}
