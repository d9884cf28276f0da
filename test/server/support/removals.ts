// The requests that create a large collection of each type, and those that a full disk has to accept, with their replies.
const members = Array.from({ length: 300 }, (_, i) => `m${i}`.padEnd(100, '.'))
const at = (i: number): string => members[i] as string

export const filling: readonly (readonly string[])[] = [
  ['RPUSH', 'list', ...members],
  ['HSET', 'hash', ...members.flatMap((member) => [member, 'value'])],
  ['SADD', 'set', ...members],
  ['SADD', 'last', at(0)],
  ['ZADD', 'zset', ...members.flatMap((member, i) => [`${i}`, member])],
  ['XIMPORT', 'stream', ...members.flatMap((member, i) => ['entry', `${i + 1}-0`, '1', 'f', member])],
  ['XIMPORT', 'stream', 'group', 'g', '0-0', '0']
]

const entriesOf = (count: number): string => `${members.slice(0, count).map((member, i) => `${i + 1}-0,f,${member}`)}`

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
  [['XREADGROUP', 'GROUP', 'g', 'new', 'COUNT', '100', 'STREAMS', 'stream', '>'], `stream,${entriesOf(100)}`],
  [['XCLAIM', 'stream', 'g', 'other', '0', '1-0'], entriesOf(1)],
  [['XACK', 'stream', 'g', '1-0', '50-0'], '2'],
  [['XDEL', 'stream', '150-0'], '1'],
  [['XTRIM', 'stream', 'MAXLEN', '100'], '199'],
  [['XGROUP', 'DELCONSUMER', 'stream', 'g', 'new'], '98'],
  [['DEL', 'hash', 'set', 'zset', 'stream'], '4']
]
