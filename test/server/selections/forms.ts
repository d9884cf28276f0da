// The columns of the matrix: the forms in which varve's methods and other stores select entries.

export const jobs = ['job:1', 'job:2', 'job:3']
export const users = ['user:1', 'user:2', 'user:3']
export const all = [...jobs, ...users]

export interface Form {
  readonly args: readonly unknown[]
  /** The keys that the caller means, in the order of the read. */
  readonly means: readonly string[]
}

const form = (means: readonly string[], ...args: unknown[]): Form => ({ args, means })
const [job1, job2, job3] = jobs as [string, string, string]
const isDone = (value: { state: string }) => value.state === 'done'

/** An object whose class has a getter for each of the fields. */
export function withGetters(fields: object): object {
  class Selection {}
  for (const [name, value] of Object.entries(fields))
    Object.defineProperty(Selection.prototype, name, { get: () => value })
  return new Selection()
}

/** Every method that takes a range has to understand these. */
export const ranges: Record<string, Form> = {
  prefix: form(jobs, { prefix: 'job:' }),
  'gte and lt': form(jobs, { gte: 'job:', lt: 'job;' }),
  'gt above gte': form([job3], { gte: job1, gt: job2, lt: 'job;' }),
  'gte above gt': form([job3], { gte: job3, gt: job1, lt: 'job;' }),
  'lte below lt': form([job1], { lte: job1, lt: 'z' }),
  'lt below lte': form([job1], { lt: job2, lte: 'z' }),
  'bounds in a prefix': form([job2], { prefix: 'job:', gt: job1, gte: '', lte: job2, lt: 'z' }),
  'bounds that cross': form([], { gte: 'user:', lt: 'job;' }),
  'an empty upper bound': form([], { lt: '' }),
  'no prototype': form(jobs, Object.assign(Object.create(null), { prefix: 'job:' })),
  'an inherited prefix': form(jobs, Object.create({ prefix: 'job:' })),
  'getters of a class': form([job2], withGetters({ gt: job1, lt: job3 }))
}

/** A read takes these for the range `{ prefix: 'job:' }`. A deletion refuses them. */
export const unset: readonly object[] = [
  ...['gt', 'gte', 'lt', 'lte', 'limit', 'where', 'start'].map((name) => ({ prefix: 'job:', [name]: undefined })),
  Object.assign(Object.create({ lt: undefined }), { prefix: 'job:' }),
  withGetters({ prefix: 'job:', lt: undefined })
]

/** Only some methods understand these, or none. */
export const conditions: Record<string, Form> = {
  where: form(jobs, { where: { state: 'done' } }),
  'where beside a bound': form(jobs, { gte: 'a', where: { state: 'done' } }),
  'where as a Map': form(jobs, { where: new Map([['state', 'done']]) }),
  range: form(jobs, { range: { prefix: 'job:' } }),
  'range beside the same bound': form([job2, job3], { gte: job2, range: { gte: job1, lt: 'job;' } }),
  'range beside another prefix': form([], { prefix: 'job:', range: { prefix: 'user:' } }),
  'range with an undefined bound': form(jobs, { prefix: 'job:', range: { prefix: undefined } }),
  filter: form(jobs, { filter: isDone }),
  'an async filter': form(jobs, { filter: async (value: { state: string }) => isDone(value) }),
  'a filter that returns a promise': form(jobs, {
    filter: (value: { state: string }) => Promise.resolve(isDone(value))
  }),
  'where with getters': form(jobs, { where: withGetters({ state: 'done' }) }),
  'reverse as text': form([job3], { prefix: 'job:', limit: 1, reverse: 'true' }),
  'a field beside a bound': form([job1], { prefix: 'job:', n: 1 }),
  limit: form([job1], { prefix: 'job:', limit: 1 }),
  'limit and reverse': form([job3], { prefix: 'job:', limit: 1, reverse: true }),
  'eq of an index': form(jobs, { eq: 'done' }),
  'in of an index': form(jobs, { in: ['done'] }),
  'the name of an index': form(jobs, { state: 'done' }),
  'the name of an index beside a bound': form(jobs, { gte: 'a', state: 'done' }),
  'a field': form([job1, 'user:1'], { n: 1 }),
  'a comparison of a field': form([job1, 'user:1'], { gte: 'a', n: { lt: 2 } }),
  'rank of a sorted set': form([job1], { rank: { end: 1 } }),
  'after of a stream': form(users, { after: job3 }),
  'a list of keys': form(jobs, { keys: jobs }),
  'a misspelt prefix': form(jobs, { gte: 'a', prefx: 'job:' }),
  'a misspelt bound': form(jobs, { gte: 'job:', ltt: 'job;' }),
  'a bound in words': form(jobs, { gte: 'job:', lessThan: 'job;' }),
  'another name of reverse': form([job3], { prefix: 'job:', limit: 1, descending: true }),
  'a status': form(jobs, { gte: 'a', status: 'done' }),
  'a misspelt limit': form([job1], { prefix: 'job:', limt: 1 }),
  'another name of a prefix': form(jobs, { gte: 'a', startsWith: 'job:' }),
  'from and to': form(jobs, { from: 'job:', to: 'job;' }),
  'a pattern': form(jobs, { gte: 'a', match: 'job:*' }),
  'a dry run': form([], { prefix: 'job:', dryRun: true }),
  'another space': form([], { prefix: 'job:', space: 'other' }),
  'a string': form(jobs, 'job:'),
  'an array': form(jobs, jobs),
  'a Set': form(jobs, new Set(jobs)),
  'a RegExp': form(jobs, /^job:/),
  'a function': form(jobs, isDone),
  'a number and an array': form([job1], 1, jobs),
  'a number': form([job1], 1),
  'a limit as the second argument': form([job1], { prefix: 'job:' }, 1),
  'an end as the second argument': form(jobs, { gte: 'job:' }, 'job;'),
  'bounds in the second argument': form(jobs, {}, { prefix: 'job:' }),
  'lmdb-js: start and end': form(jobs, { start: 'job:', end: 'job;' }),
  'lmdb-js: end beside gte': form(jobs, { gte: 'job:', end: 'job;' }),
  'lmdb-js: exclusiveStart': form([job2, job3], { gte: job1, lt: 'job;', exclusiveStart: true }),
  'lmdb-js: offset': form([job3], { prefix: 'job:', offset: 2 }),
  'Level: two keys': form(jobs, 'job:', 'job;'),
  'Level: a sublevel': form([], { prefix: 'job:', sublevel: {} }),
  'Deno KV: prefix and start': form([job2, job3], { prefix: 'job:', start: job2 }),
  'Deno KV: prefix and end': form([job1], { prefix: 'job:', end: job2 }),
  'Deno KV: a limit in the options': form([job1], { prefix: 'job:' }, { limit: 1 }),
  'Deno KV: reverse in the options': form([job3], { prefix: 'job:' }, { limit: 1, reverse: true }),
  'Deno KV: a cursor': form([], { prefix: 'job:' }, { cursor: 'AmpvYjozAA==' })
}

/** Conditions that job:1 does not meet, and options of other stores, in the place of the options of a call on that key. */
export const guards: Record<string, unknown> = {
  'sequence of delIf': { sequence: 999_999 },
  'value of delIf': { value: 'other' },
  'absent of putIf': { absent: true },
  where: { where: { state: 'active' } },
  filter: { filter: () => false },
  bounds: { gt: 'z' },
  'another space': { space: 'other' },
  'lmdb-js: ifVersion': { ifVersion: 7 },
  'Redis: EX': { EX: 60 },
  'Redis: NX': { NX: true },
  'ioredis: a word': 'EX',
  'sync as a number': { sync: 1 },
  'Level: a callback': () => {},
  'a Map': new Map([['ttl', 1000]]),
  'lmdb-js: a version': 7,
  'lmdb-js: a value': 'other',
  'Level: a sublevel': { sublevel: {} },
  'Deno KV: versionstamp': { versionstamp: '00000000000000010000' }
}
