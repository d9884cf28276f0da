// Descriptions of commands in the format of COMMAND INFO and COMMAND DOCS, with Redis's names for flags, categories and
// key positions. Proxies and clients read Redis's flags; varve does not act on them.
import {
  type CommandDescription,
  displayNameOf,
  type Flag,
  type KeyPositions
} from '../../../base/protocol/description.ts'
import {
  arrayReply,
  integerReply,
  pairsReply,
  type Reply,
  simpleReply,
  textValue
} from '../../../base/protocol/reply.ts'
import { categoriesOf } from '../../auth/categories.ts'
import { flagsAt, keyFlagsOf } from '../../auth/key-flags.ts'
import { argumentsOf, type DocsArgument } from './usage-arguments.ts'

const subscribing = 'SUBSCRIBE PSUBSCRIBE SSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE SUNSUBSCRIBE'
const scripts = 'EVAL EVALSHA EVAL_RO EVALSHA_RO FCALL FCALL_RO'
const ofConnection = 'AUTH HELLO QUIT RESET MULTI DISCARD WATCH UNWATCH'
const ofServer = `ACL CLIENT CONFIG DEBUG EXEC LATENCY MONITOR ROLE SHUTDOWN ${ofConnection} ${subscribing}`
const withoutData = `${ofServer} HELP COMMAND ECHO INFO LASTSAVE PUBLISH SPUBLISH PUBSUB READONLY READWRITE SELECT SLOWLOG TIME`

type Test = (command: CommandDescription) => boolean

const has =
  (flag: Flag): Test =>
  (command) =>
    command.flags.includes(flag)

/** A name includes its subcommands, except HELP. */
function among(list: string): Test {
  const names = new Set(list.split(' '))
  return ({ name }) => names.has(name.endsWith(' HELP') ? 'HELP' : name.replace(/ .*/, ''))
}

/** In the order of Redis. */
const commandFlags: Readonly<Record<string, Test>> = {
  write: has('write'),
  readonly: has('read'),
  denyoom: ({ flags, addsData }) => flags.includes('write') && !flags.includes('allow_oom') && addsData === undefined,
  admin: has('admin'),
  pubsub: has('pubsub'),
  noscript: among(`${ofServer} ${scripts} SCRIPT FUNCTION BGSAVE SAVE SYNC REPLCONF FAILOVER MODULE`),
  blocking: has('blocking'),
  loading: among(withoutData),
  stale: among(`${withoutData} ${scripts} CLUSTER`),
  fast: has('fast'),
  no_auth: has('noauth'),
  movablekeys: ({ keysIn }) => keysIn !== undefined,
  allow_busy: among(`${ofConnection} SHUTDOWN`)
}

const redisFlagsOf = (command: CommandDescription): string[] =>
  command.subcommands === undefined ? Object.keys(commandFlags).filter((flag) => commandFlags[flag]?.(command)) : []

const named =
  (names: RegExp): Test =>
  ({ name }) =>
    names.test(name)

/** `multi_shard` is left out: clients would split an MSET that is atomic in a cluster without shards. */
const tips: Readonly<Record<string, Test>> = {
  'request_policy:all_nodes': named(/^SCRIPT (LOAD|FLUSH)$/),
  'request_policy:all_shards': named(
    /^(KEYS|DBSIZE|WAITAOF|FLUSH(DB|ALL)|SCRIPT (EXISTS|KILL)|FUNCTION (LOAD|DELETE|FLUSH|RESTORE|KILL))$/
  ),
  'response_policy:all_succeeded': named(/^(FLUSH(DB|ALL)|(SCRIPT|FUNCTION) (LOAD|DELETE|FLUSH|RESTORE))$/),
  'response_policy:one_succeeded': named(/^(SCRIPT|FUNCTION) KILL$/),
  'response_policy:agg_logical_and': named(/^SCRIPT EXISTS$/),
  'response_policy:agg_min': among('WAITAOF'),
  'response_policy:agg_sum': among('DBSIZE'),
  nondeterministic_output: among(
    'HPTTL HRANDFIELD HSCAN HTTL SPOP SRANDMEMBER SSCAN XADD XAUTOCLAIM XCLAIM XPENDING XTRIM ZRANDMEMBER ZSCAN'
  ),
  nondeterministic_output_order: among('HGETALL HKEYS HVALS KEYS SDIFF SINTER SMEMBERS SUNION')
}

const tipsOf = (command: CommandDescription): string[] => Object.keys(tips).filter((tip) => tips[tip]?.(command))

export const setOf = (texts: readonly string[]): Reply => ({ kind: 'set', items: texts.map(simpleReply) })
const emptySet: Reply = { kind: 'set', items: [] }

/**
 * The ten fields of COMMAND INFO: name, arity, flags, first key, last key, key step, categories, tips, key
 * specifications and subcommands.
 */
export function infoOf(command: CommandDescription): Reply {
  const { arity, keys = command.shardChannels, subcommands } = command
  return arrayReply([
    textValue(displayNameOf(command)),
    integerReply(arity),
    setOf(redisFlagsOf(command)),
    integerReply(keys?.first ?? 0),
    integerReply(keys?.last ?? 0),
    integerReply(keys?.step ?? 0),
    setOf(categoriesOf(command).map((category) => `@${category}`)),
    { kind: 'set', items: tipsOf(command).map((tip) => textValue(tip)) },
    { kind: 'set', items: keySpecs(command) },
    subcommands === undefined ? emptySet : arrayReply([...subcommands.values()].map(infoOf))
  ])
}

/** If the keys have different flags, the first key has a specification of its own. */
function keySpecs(command: CommandDescription): Reply[] {
  const { shardChannels, keys = shardChannels, keyCountAt, keysAfter, keyOptions } = command
  const flags = shardChannels === undefined ? keyFlagsOf(command) : ['not_key']
  const specs: Reply[] = []
  const add = (begin: Reply, type: string, spec: Readonly<Record<string, number>>): void => {
    const used = setOf(flagsAt(flags, specs.length).split(' '))
    specs.push(
      pairsReply([
        ['flags', used],
        ['begin_search', begin],
        ['find_keys', search(type, spec)]
      ])
    )
  }
  // `lastkey` is relative to the first key; a negative value counts from the end.
  const addRange = ({ first, last, step }: KeyPositions): void =>
    add(search('index', { index: first }), 'range', {
      lastkey: last < 0 ? last : last - first,
      keystep: step,
      limit: 0
    })
  if (keys !== undefined && flags.length > 1 && keys.last !== keys.first) {
    addRange({ ...keys, last: keys.first })
    addRange({ ...keys, first: keys.first + keys.step })
  } else if (keys !== undefined) addRange(keys)
  if (keyCountAt !== undefined)
    add(search('index', { index: keyCountAt }), 'keynum', {
      keynumidx: 0,
      firstkey: 1,
      keystep: command.countedKeyStep ?? 1
    })
  if (keysAfter !== undefined) {
    const begin = search('keyword', { keyword: keysAfter.word, startfrom: keysAfter.from })
    add(begin, 'range', { lastkey: -1, keystep: 1, limit: 2 })
  }
  for (const keyword of keyOptions?.words ?? [])
    add(search('keyword', { keyword, startfrom: keyOptions?.from ?? 0 }), 'range', { lastkey: 0, keystep: 1, limit: 0 })
  return specs
}

const search = (type: string, spec: Readonly<Record<string, number | string>>): Reply =>
  pairsReply([
    ['type', textValue(type)],
    [
      'spec',
      pairsReply(
        Object.entries(spec).map(([name, value]) => [
          name,
          typeof value === 'string' ? textValue(value) : integerReply(value)
        ])
      )
    ]
  ])

export function docsOf(command: CommandDescription): Reply {
  const { summary, group, usage, subcommands } = command
  const pairs: [string, Reply][] = [
    ['summary', textValue(summary)],
    ['since', textValue('0.1.0')],
    ['group', textValue(group)]
  ]
  if (usage !== undefined) pairs.push(['usage', textValue(usage)])
  const args = usage === undefined ? [] : argumentsOf(usage)
  if (args.length > 0) pairs.push(['arguments', arrayReply(args.map(docsOfArgument))])
  if (subcommands !== undefined) {
    pairs.push([
      'subcommands',
      pairsReply([...subcommands.values()].map((each) => [displayNameOf(each), docsOf(each)] as const))
    ])
  }
  return pairsReply(pairs)
}

function docsOfArgument({ name, type, token, isOptional, isMultiple, items }: DocsArgument): Reply {
  const flags = [...(isOptional === true ? ['optional'] : []), ...(isMultiple === true ? ['multiple'] : [])]
  return pairsReply([
    ['name', textValue(name)],
    ['type', textValue(type)],
    ...(type === 'key' ? [['key_spec_index', integerReply(0)] as const] : []),
    ...(token === undefined ? [] : [['token', textValue(token)] as const]),
    ...(flags.length === 0 ? [] : [['flags', setOf(flags)] as const]),
    ...(items === undefined ? [] : [['arguments', arrayReply(items.map(docsOfArgument))] as const])
  ])
}
