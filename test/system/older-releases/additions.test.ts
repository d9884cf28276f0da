// The additions of Redis 7.2 to 8.8 in a cluster with members of 0.3.0.
import { expect, test } from 'vitest'
import { askLines, connectTo } from '../../server/support/ask.ts'
import { program } from '../../support/varve.ts'
import { ClusterProcesses, type Node, withoutElections } from '../cluster/support/nodes.ts'
import { built } from '../released/support/builds.ts'

const { program: released } = await built('0.3.0')

test('a leader of 0.3.0 refuses the newer writes without an effect, and as a follower it reads their results', async () => {
  await using cluster = await ClusterProcesses.start({ ...withoutElections, program: released })
  const leader = await cluster.leader()
  const upgraded = cluster.nodes.find((node) => node !== leader) as Node
  await cluster.end(upgraded, 'SIGTERM')
  await cluster.restart(upgraded, program)
  const [old, ask] = [await connectTo({ port: leader.port }), await connectTo({ port: upgraded.port })]
  await askLines(
    old.peer,
    'ZADD z 5 a',
    'XADD s 1 f v',
    'XGROUP CREATE s g 0',
    'XREADGROUP GROUP g a STREAMS s >',
    'WAIT 2 0'
  )
  expect(await askLines(ask.peer, 'SET k 1', 'WAITAOF 1 2 0', 'ZRANK z a WITHSCORE')).toEqual([
    '+OK',
    '*2 :1 :2',
    '*2 :0 $1 5'
  ])
  const writes = [
    'SET k 2 IFEQ 1',
    'MSETEX 1 m 3 EX 900',
    'XREADGROUP GROUP g b BLOCK 0 CLAIM 0 STREAMS s >',
    'XADD s DELREF MAXLEN 1 2 f v'
  ]
  const state = () => askLines(old.peer, 'MGET k m', 'XPENDING s g')
  const before = await state()
  for (const line of writes) expect(await ask(line), line).toMatch(/^-ERR/)
  expect(await state()).toEqual(before)
  expect(await old(`FAILOVER TO 127.0.0.1 ${upgraded.port}`)).toBe('+OK')
  for (const line of writes) expect(await ask(line), line).not.toMatch(/^-/)
  const { peer } = await connectTo({ port: leader.port })
  expect(await askLines(peer, 'MGET k m', 'XPENDING s g')).toEqual(['*2 $1 2 $1 3', '*4 :0 $-1 $-1 *-1'])
})
