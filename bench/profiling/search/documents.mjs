// The documents of the benchmarks of queries, and the commands of both front ends for their two indexed fields.

import { setTimeout as sleep } from 'node:timers/promises'

export const numbersMax = 1_000_000_000
export const keyOf = (i) => `doc:${String(i).padStart(9, '0')}`

const note = 'Leave the parcel at the door of the second house.'
const jsonOf = (i, tag, n) => `{"tag":"${tag}","n":${n},"name":"Customer ${i}","note":"${note}"}`
const setJson = (i, tag, n) => ['JSON.SET', keyOf(i), '$', jsonOf(i, tag, n)]

/** The first write loads the documents. */
export const kinds = {
  json: {
    get: 'GET',
    writes: { SET: (i, tag, n) => ['SET', keyOf(i), jsonOf(i, tag, n)], 'JSON.SET': setJson },
    inKvrocks: { get: 'JSON.GET', writes: { 'JSON.SET': setJson } }
  },
  hash: {
    get: 'HGETALL',
    writes: { HSET: (i, tag, n) => ['HSET', keyOf(i), 'tag', tag, 'n', n, 'name', `Customer ${i}`, 'note', note] }
  }
}

const call = (redis, line) => redis.call(...line.split(' '))

async function untilBuilt(redis) {
  for (; ; await sleep(20)) {
    const states = (await call(redis, 'VARVE.INDEX LIST')).map((index) => index[index.indexOf('state') + 1])
    if (states.every((state) => state === 'ready')) return
    if (!states.includes('building')) throw new Error(`The indexes are ${states}.`)
  }
}

export const frontEnds = {
  ft: {
    // Kvrocks has no AS, and takes the name of a field for its path.
    declare(redis, kind, isPeer) {
      const field = (name) => (kind === 'json' && !isPeer ? `$.${name} AS ${name}` : name)
      return call(redis, `FT.CREATE docs ON ${kind} PREFIX 1 doc: SCHEMA ${field('tag')} TAG ${field('n')} NUMERIC`)
    },
    untilBuilt,
    drop: (redis) => call(redis, 'FT.DROPINDEX docs'),
    lookup: (tag) => ['FT.SEARCH', 'docs', `@tag:{${tag}}`],
    page: (from) => ['FT.SEARCH', 'docs', from === undefined ? '*' : `@n:[${from} +inf]`, 'SORTBY', 'n', 'LIMIT', 0, 10]
  },
  varve: {
    async declare(redis, kind) {
      await call(redis, `VARVE.INDEX CREATE tag ON tag${kind === 'hash' ? ' HASHES' : ''}`)
      await call(redis, `VARVE.INDEX CREATE n ON n${kind === 'hash' ? ' HASHES NUMERIC n' : ''}`)
    },
    untilBuilt,
    drop: (redis) => Promise.all(['tag', 'n'].map((name) => call(redis, `VARVE.INDEX DROP ${name}`))),
    lookup: (tag) => ['VARVE.QUERY', 'WHERE', 'tag', '=', tag],
    page: (from) => [
      'VARVE.QUERY',
      ...(from === undefined ? [] : ['WHERE', 'n', '>=', from]),
      'ORDERBY',
      'n',
      'LIMIT',
      10
    ]
  }
}

/** `--only` chooses within each of these. */
export const groups = [Object.keys(kinds), Object.keys(frontEnds), ['reads', 'writes', 'counts']]
