// The flags that Redis reports for commands. Proxies and clients read them; varve does not act on them.
import type { CommandDescription, Flag } from '../../../base/protocol/description.ts'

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

export const redisFlagsOf = (command: CommandDescription): string[] =>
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

export const tipsOf = (command: CommandDescription): string[] => Object.keys(tips).filter((tip) => tips[tip]?.(command))
