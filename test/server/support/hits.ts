// Requests with the hits and misses that Redis 7.0 counts for them, and a function that measures these at any server.
import type { Ask } from './ask.ts'
import { requestOf } from './raw-client.ts'

/** The keys a and b exist, and x and y do not. The requests of a case are sent as one pipeline. */
export const hitCases: readonly (readonly [requests: string, hits: number, misses: number])[] = [
  ['GET a', 1, 0],
  ['GET x', 0, 1],
  ['GET a; GET x; GET b; GET y; GET x; GET empty; GET tricky', 4, 3],
  ['GET a; GET long; GET x; GET long; MGET long x long', 5, 2],
  [Array.from({ length: 300 }, (_, i) => (i % 3 === 0 ? 'GET x' : 'GET a')).join('; '), 200, 100],
  ['HELLO 3; GET a; GET x; GET b; GET y; HELLO 2', 2, 2],
  ['SELECT 1; GET a; GET b; SELECT 0', 0, 2],
  ['SET x 1; GET x; DEL x; GET x', 1, 1],
  ['MGET a x a y b', 3, 2],
  ['EXISTS a x a; TOUCH b y', 3, 2],
  ['TTL a; PTTL x; EXPIRETIME b; PEXPIRETIME y', 2, 2],
  ['TYPE a; TYPE x; STRLEN a; STRLEN x; GETRANGE a 0 1; SUBSTR x 0 1', 3, 3],
  ['DUMP a; DUMP x; LCS a x', 2, 2],
  ['OBJECT ENCODING a; OBJECT REFCOUNT x; MEMORY USAGE a; MEMORY USAGE x', 1, 1],
  ['GETSET a 2; GETSET x 2; GETDEL b; GETDEL y; GETEX a; GETEX a EX 900; GETEX y PERSIST', 4, 3],
  ['SET a 2 GET; SET x 2 EX 900 get; SET y GET; COPY a c; COPY nothing d', 2, 2],
  ['SET a 2 NX; SETNX x 1; INCR a; APPEND y 1; EXPIRE a 900; PERSIST a; RENAME a c; DEL b z; MSETNX c 1', 0, 0],
  ['KEYS *; SCAN 0; DBSIZE; RANDOMKEY; WATCH a x; UNWATCH; GET; GET a b', 0, 0],
  ['MULTI; GET a; GET x; SET x 1; GET x; MGET a y; TTL b; GETDEL y; DUMP a; EXEC', 5, 3],
  ['MULTI; GET a; DISCARD; MULTI; GET a; NOTHING; EXEC', 0, 0],
  ['WATCH a; SET a 2; MULTI; GET a; EXEC', 0, 0],
  ["EVAL redis.call('GET',KEYS[1])redis.call('GET',KEYS[2]) 2 a x", 1, 1],
  ["EVAL redis.call('SET','x',1)redis.call('MGET','a','x','y')redis.call('TTL','b')redis.call('GETDEL','z') 0", 3, 2],
  ["EVAL redis.call('GET','a')redis.call('EXISTS','x')error('e') 0", 1, 1],
  // The loop makes the script begin again on another thread.
  ["EVAL redis.call('GET','a')for\ti=1,2e6\tdo\tend\tredis.call('GET','x') 0", 1, 1],
  ["MULTI; GET a; EVAL redis.call('GET','b')redis.call('GET','x') 0; GET y; EXEC", 2, 2],
  ['HELLO 3; CLIENT TRACKING ON; GET a; GET x; MULTI; GET b; EXEC; CLIENT TRACKING OFF; HELLO 2', 2, 1]
]

export async function fieldsOf(ask: Ask, section = 'everything'): Promise<Record<string, string>> {
  const [text = ''] = await ask.peer.ask([requestOf('INFO', section)])
  return Object.fromEntries([...text.matchAll(/^([^:\r\n]+):(.*)$/gm)].map(([, name, value]) => [name, value]))
}

export async function hitsOf(ask: Ask, requests: string): Promise<[hits: number, misses: number]> {
  await ask('DEL x y c d')
  await ask(
    'MSET a 1 b 22 empty',
    '',
    'tricky',
    '$-1\r\n_\r\n',
    'long',
    'v'.repeat(requests.includes('long') ? 200_000 : 1)
  )
  await ask('CONFIG RESETSTAT')
  await ask.peer.ask(requests.split('; ').map((line) => requestOf(...line.split(' '))))
  const { keyspace_hits: hits, keyspace_misses: misses } = await fieldsOf(ask, 'stats')
  return [Number(hits), Number(misses)]
}
