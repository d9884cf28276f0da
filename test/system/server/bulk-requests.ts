// Commands with thousands of elements, which take other paths than those with a few. Their replies have a defined order.
import type { Random } from '../../server/support/random.ts'
import type { Request } from '../../server/support/raw-client.ts'

export function bulkRequests(random: Random, size: number): Request[] {
  const many = (words: () => string | number): string => Array.from({ length: size }, words).join(' ')
  const member = (): number => random.below(2 * size)
  const score = (): number => (random.below(2_000) - 1_000) / random.pick([1, 8, 1_000, 7, 2 ** 20])
  const scored = (): string => many(() => `${score()} ${member()}`)
  const changes = [`ZADD a ${scored()}`, `ZADD a GT CH ${scored()}`, `ZADD b ${scored()}`, `ZREM b ${many(member)}`]
  const lines = [
    'FLUSHALL',
    ...changes,
    `ZMSCORE a ${many(member)}`,
    `SADD s ${many(member)}`,
    `SMISMEMBER s ${many(member)}`,
    'ZUNION 3 a b s WITHSCORES',
    'ZDIFF 2 a s',
    'ZUNIONSTORE c 2 a b WEIGHTS 2 0.1',
    'ZINTERSTORE d 2 c s AGGREGATE MAX',
    'ZRANGE d 0 -1 WITHSCORES',
    `ZMPOP 1 c MAX COUNT ${2 * size}`,
    `HSET h ${many(() => `${member()} ${score()}`)}`,
    'COPY h i',
    `HMGET i ${many(member)}`,
    `RPUSH l ${many(score)}`,
    `LPUSH l ${many(() => random.below(3))}`,
    `LREM l -${size >>> 2} 1`,
    'LPOS l 2 COUNT 0',
    'SORT l DESC STORE m',
    'SORT s ALPHA',
    `RPOP m ${2 * size}`,
    'LRANGE l 0 -1',
    'DBSIZE',
    'FLUSHALL'
  ]
  return lines.map((line) => line.split(' ').map((word) => Buffer.from(word)))
}
