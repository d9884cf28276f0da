// Wrong answers of Redis 7.0 that later versions have corrected. The expected ones are those of Redis 8.8 or Valkey 9.
import { expect, test } from 'vitest'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

const notAnInteger = '-ERR value is not an integer or out of range'

const dialogue = {
  'BITCOUNT absent 0': '-ERR syntax error',
  'BITCOUNT absent a b': notAnInteger,
  'BITCOUNT absent -1 -2 x': '-ERR syntax error',
  'BITCOUNT absent 0 1 BIT': ':0',
  'BITPOS absent 1 0 1 x': '-ERR syntax error',
  'BITPOS absent 0 5 1': ':0',
  'RPUSH list a': ':1',
  'BITPOS list 0 a': notAnInteger,
  'BLPOP list 1e300': '-ERR timeout is out of range',
  'BLPOP list 9223372036854775807': '-ERR timeout is out of range',
  "EVAL return(redis.call('incrby','n',1e17)) 0": ':100000000000000000',
  "EVAL return(redis.call('echo',-2^60)) 0": '$20 -1152921504606846976',
  'EVAL return{{double=0/0},{double=-(0/0)}} 0': '*2 $3 nan $3 nan',
  'COMMAND GETKEYSANDFLAGS SINTERSTORE a b': '*2 *2 $1 a *2 +OW +update *2 $1 b *2 +RO +access',
  'COMMAND GETKEYS PFMERGE a': '*1 $1 a',
  'HELLO 2 SETNAME ada x': "-ERR Syntax error in HELLO option 'x'",
  'CLIENT GETNAME': '$-1'
}

test('the faults of Redis 7.0 are not copied', async () => {
  const ask = await connectTo((await served({ store: await databaseStore() })).address)
  const replies: Record<string, string> = {}
  for (const line of Object.keys(dialogue)) replies[line] = await ask(line)
  expect(replies).toEqual(dialogue)
})
