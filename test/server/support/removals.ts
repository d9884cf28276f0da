// The requests that create a large collection of each type, and those that a full disk has to accept, with their replies.
const members = Array.from({ length: 300 }, (_, i) => `m${i}`.padEnd(100, '.'))
const at = (i: number): string => members[i] as string

export const filling: readonly (readonly string[])[] = [
  ['RPUSH', 'list', ...members],
  ['HSET', 'hash', ...members.flatMap((member) => [member, 'value'])],
  ['SADD', 'set', ...members],
  ['SADD', 'last', at(0)],
  ['ZADD', 'zset', ...members.flatMap((member, i) => [`${i}`, member])]
]

export const removals: readonly (readonly [request: readonly string[], reply: string])[] = [
  [['LPOP', 'list'], at(0)],
  [['RPOP', 'list', '1'], at(299)],
  [['LTRIM', 'list', '99', '198'], 'OK'],
  [['LREM', 'list', '0', at(150)], '1'],
  [['HDEL', 'hash', ...members.slice(0, 100)], '100'],
  [['SREM', 'set', ...members.slice(0, 100)], '100'],
  [['SPOP', 'last'], at(0)],
  [['ZPOPMIN', 'zset'], `${at(0)},0`],
  [['ZREM', 'zset', ...members.filter((_, i) => i % 3 === 1)], '100'],
  [['ZREMRANGEBYSCORE', 'zset', '100', '(250'], '100'],
  [['DEL', 'hash', 'set', 'zset'], '3']
]
