// The ten samples of the table of features: each type of collection, packed and large.
import { expect } from 'vitest'
import type { Call, Words } from '../../../support/decoding-client.ts'

export type TypeName = 'hash' | 'list' | 'set' | 'zset' | 'stream'

export interface Sample {
  /** Such as `hash:large`. */
  readonly key: string
  readonly type: TypeName
  readonly isLarge: boolean
  readonly members: readonly string[]
}

interface Verbs {
  /** The name of its commands' group, and of the class of its notifications. */
  readonly group: string
  readonly letter: string
  readonly count: string
  add(key: string, members: readonly string[]): Words
  /** Removes the first member of a sample; of a set, any one. */
  pop(key: string): Words
  read(key: string): Words
  readonly events: readonly [add: string, pop: string]
}

const firstMember = 'm000'

export const idOf = (member: string): string => `${Math.ceil(scoreOf(member))}-0`
const pendingOf = (members: readonly string[]): string[] =>
  members[1] === 'm001' ? members.filter((member) => member < 'm900').map(idOf) : []

/** The entries of a sample are pending for the consumer `c` of the group `g`. */
function addToStream(key: string, members: readonly string[]): Words {
  const [first = '', ...more] = members
  if (more.length === 0) return ['XADD', key, idOf(first), 'f', first]
  const ids = pendingOf(members)
  const group = ids.length === 0 ? [] : ['group', 'g', ids.at(-1) as string, ids.length, 'consumer', 'g', 'c', 1]
  const entries = members.flatMap((member) => ['entry', idOf(member), 1, 'f', member])
  return ['XIMPORT', key, ...entries, ...group, ...ids.flatMap((id) => ['pending', 'g', 'c', id, 1, 2])]
}

export const verbs: Readonly<Record<TypeName, Verbs>> = {
  hash: {
    group: 'hash',
    letter: 'h',
    count: 'HLEN',
    add: (key, members) => ['HSET', key, ...members.flatMap((member) => [member, `of ${member}`])],
    pop: (key) => ['HDEL', key, firstMember],
    read: (key) => ['HGETALL', key],
    events: ['hset', 'hdel']
  },
  list: {
    group: 'list',
    letter: 'l',
    count: 'LLEN',
    add: (key, members) => ['RPUSH', key, ...members],
    pop: (key) => ['LPOP', key],
    read: (key) => ['LRANGE', key, 0, -1],
    events: ['rpush', 'lpop']
  },
  set: {
    group: 'set',
    letter: 's',
    count: 'SCARD',
    add: (key, members) => ['SADD', key, ...members],
    pop: (key) => ['SPOP', key],
    read: (key) => ['SMEMBERS', key],
    events: ['sadd', 'spop']
  },
  zset: {
    group: 'sorted-set',
    letter: 'z',
    count: 'ZCARD',
    add: (key, members) => ['ZADD', key, ...members.flatMap((member) => [scoreOf(member), member])],
    pop: (key) => ['ZPOPMIN', key],
    read: (key) => ['ZRANGE', key, 0, -1, 'WITHSCORES'],
    events: ['zadd', 'zpopmin']
  },
  stream: {
    group: 'stream',
    letter: 't',
    count: 'XLEN',
    add: addToStream,
    pop: (key) => ['XDEL', key, idOf(firstMember)],
    read: (key) => ['XRANGE', key, '-', '+'],
    events: ['xadd', 'xdel']
  }
}

export const types = Object.keys(verbs) as TypeName[]
export const scoreOf = (member: string): number => (Number.parseInt(member.slice(1), 10) || 0) + 0.5
export const membersOf = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => `m${String(i).padStart(3, '0')}`)

/** A large sample has a member that is too long for a key and for a page. */
export const samples: readonly Sample[] = types.flatMap((type) => [
  { key: `${type}:large`, type, isLarge: true, members: [...membersOf(199), 'm199'.padEnd(300, '.')] },
  { key: `${type}:packed`, type, isLarge: false, members: membersOf(5) }
])

export const sampleKeys = samples.map(({ key }) => key)

export const fill = (call: Call, { key, type, members }: Sample, at = key): Promise<unknown> =>
  call(...verbs[type].add(at, members))

export async function fillAll(call: Call): Promise<void> {
  expect(await Promise.all(samples.map((sample) => fill(call, sample)))).toEqual(samples.map(sizeOf))
}

export const sizeOf = ({ members }: Sample): number => members.length
export const add = ({ key, type }: Sample, member = 'm900'): Words => verbs[type].add(key, [member])
export const pop = ({ key, type }: Sample): Words => verbs[type].pop(key)
export const read = ({ key, type }: Sample, at = key): Words => verbs[type].read(at)
export const count = ({ key, type }: Sample, at = key): Words => [verbs[type].count, at]

/** The elements in a reply to `read`, in either version of RESP. Those of a hash or set are sorted. */
export function elementsIn(type: TypeName, reply: unknown): string[] {
  if (!Array.isArray(reply)) throw new Error(`The reply is no list: ${reply}`)
  if (type === 'stream') return reply.map((entry) => entry.flat().join(' '))
  const items = reply.flat().map(String)
  const elements =
    type === 'list' || type === 'set'
      ? items
      : items.flatMap((item, i) => (i % 2 === 0 ? `${item}=${items[i + 1]}` : []))
  return type === 'list' || type === 'zset' ? elements : elements.sort()
}

export const elementsOf = ({ type, members }: Pick<Sample, 'type' | 'members'>): string[] =>
  members.map((member) => {
    if (type === 'stream') return `${idOf(member)} f ${member}`
    return type === 'hash' ? `${member}=of ${member}` : type === 'zset' ? `${member}=${scoreOf(member)}` : member
  })

/** Expects the key to hold exactly the sample. */
export async function expectAt(call: Call, sample: Sample, at = sample.key): Promise<void> {
  const ids = sample.type === 'stream' ? pendingOf(sample.members) : []
  const [all, size, pending] = await Promise.all([
    call(...read(sample, at)),
    call(...count(sample, at)),
    ids.length === 0 ? [] : call('XPENDING', at, 'g', '-', '+', 1_000)
  ])
  expect(pending).toEqual(ids.map((id) => [id, 'c', expect.any(Number), 2]))
  expect(elementsIn(sample.type, all)).toEqual(elementsOf(sample))
  expect(size).toBe(sizeOf(sample))
}

export const expectAll = (call: Call): Promise<void> => eachSample((sample) => expectAt(call, sample))

/** Checks the samples one after the other. A failure names its sample. */
export async function eachSample(check: (sample: Sample) => Promise<unknown>): Promise<void> {
  for (const sample of samples) {
    await check(sample).catch((error: Error) => {
      error.message = `${sample.key}: ${error.message}`
      throw error
    })
  }
}
