// The requests that mean something else with shards, as varve/client and `varve shards check` know them.

/** A shard executes these commands only for its own keys. @internal */
export const forOneShard: ReadonlySet<string> = new Set(
  'CHANGES DBSIZE FLUSHALL FLUSHDB KEYS PAGE RANDOMKEY RANGE SCAN SWAPDB'.split(' ')
)

/** Any member answers these for all shards. @internal */
export const indexCommands: ReadonlySet<string> = new Set([
  'VARVE.COUNT',
  'VARVE.EXPLAIN',
  'VARVE.INDEX',
  'VARVE.QUERY'
])

/** The subcommands that change what each shard has a copy of. @internal */
export const forEachShard: ReadonlyMap<string, RegExp> = new Map([
  ['ACL', /^(SETUSER|DELUSER)$/i],
  ['FUNCTION', /^(LOAD|DELETE|FLUSH|RESTORE)$/i],
  ['SCRIPT', /^(LOAD|FLUSH)$/i]
])

/**
 * The word IF of APPLY, as a client spells it that adds EPOCH once entries have one. Only `varve shards check` tells it
 * from other spellings. Earlier servers would refuse a new word.
 * @internal
 */
export const ifWithEpoch = 'If'
