// The shapes that the syntax of one command does not show: languages inside an argument, several requests, and indexes.

import { payloads } from './payloads.mjs'
import { filled, MiB, most, terms, times } from './shape.mjs'

const words = (text) => text.split(' ')
const fieldsOf = (count, value) => times(count, (i) => [`f${i}`, value]).flat()
const schemaOf = (count, type, name = 'i') => ['FT.CREATE', name, 'SCHEMA', ...fieldsOf(count, type)]
const declaring = (list) => [['FT.CREATE', 'i', list, 1_024, ...times(1_024, String), ...words('SCHEMA f TEXT')]]
const inTransaction = (requests) => [['MULTI'], ...requests, ['EXEC']]
const article = (i) => ['HSET', `a${i}`, 'f0', terms(400, ' ', i)]
const nested = (depth, inner) => '{"a":'.repeat(depth) + inner + '}'.repeat(depth)
const array = (count, element) => `[${times(count, () => element).join()}]`
const keys = (count) => times(count / 1_000, (i) => ['MSET', ...times(1_000, (j) => [`k${i}:${j}`, '1']).flat()])
const script = (text) => [['EVAL', text, 0]]
const manyItems = 'local t = {} for i = 1, 1.5e7 do t[i] = false end'
const longItems = "local s, t = string.rep('x', 5e5), {} for i = 1, 400 do t[i] = s end"
const mostKeys = most.arguments - 4
const onOneKey = (stored, start, count = mostKeys, end = none) => [
  () => [words(stored)],
  () => [[...words(start), ...Array(count).fill('k'), ...end()]]
]
const none = () => []
const texts = { name: 'texts', requests: () => [schemaOf(1, 'TEXT'), ...times(100, article)], probes: [['DBSIZE']] }
const search = (query, ...rest) => [['FT.SEARCH', 'i', query, ...rest]]
const manyKeys = { name: 'many keys', requests: () => keys(300_000), probes: [['DBSIZE']] }
const pendingEntries = {
  name: 'pending entries',
  requests: () => [
    words('XGROUP CREATE k g 0 MKSTREAM'),
    ...times(100_000, (i) => ['XADD', 'k', `1-${i}`, 'f', '1']),
    ...times(100, () => words('XREADGROUP GROUP g c COUNT 1000 STREAMS k >'))
  ],
  probes: [words('XLEN k'), words('XPENDING k g')]
}
const starPattern = `*${'?'.repeat(10_000)}y`
const whileSubscribed = (word, requests) => [
  ['HELLO', 3],
  [word, word === 'SUBSCRIBE' ? filled(20_000) : starPattern],
  ...requests
]
const eachOn = (data, texts) => Object.fromEntries(texts.map((text) => [text, [data, () => [words(text)]]]))
const longValue = () => [['SET', 'k', filled(MiB)]]

/** By kind and name: the data or the requests that store it, and the requests of the shape. */
const table = {
  'above a limit': {
    'too many arguments': [none, () => [['DEL', ...times(3 * most.arguments, String)]]],
    'too long an argument': [none, () => [['SET', 'k', filled(most.valueBytes + 1)]]],
    'too long a request': [
      () => [words('CONFIG SET client-query-buffer-limit 64mb')],
      () => [['RPUSH', 'k', ...times(3, () => filled(most.valueBytes))]]
    ],
    'too many indexes': [none, () => times(501, (i) => schemaOf(1, 'TAG', `i${i}`))]
  },
  'a transaction': {
    '20 000 commands': [none, () => inTransaction(times(20_000, (i) => ['SET', `k${i}`, '1']))],
    'many commands': [none, () => inTransaction(times(500_000, (i) => ['SET', `k${i}`, '1']))],
    'commands × arguments': [none, () => inTransaction(times(200, (i) => ['SADD', `k${i}`, ...times(10_000, String)]))],
    'commands × long values': [none, () => inTransaction(times(200, (i) => ['SET', `k${i}`, filled(MiB)]))],
    'commands × long replies': [longValue, () => inTransaction(times(500, () => ['GET', 'k']))],
    'commands × many keys': [manyKeys, () => inTransaction(times(10, () => ['KEYS', '*']))]
  },
  'a pipeline': {
    '100 long replies': [longValue, () => times(100, () => ['GET', 'k'])],
    'many commands': [none, () => times(500_000, (i) => ['HSET', 'k', i, '1'])],
    'WATCH × keys': [none, () => times(6, (i) => ['WATCH', ...times(100_000, (j) => `${i}:${j}`)])],
    'SUBSCRIBE × channels': [none, () => times(6, (i) => ['SUBSCRIBE', ...times(100_000, (j) => `${i}:${j}`)])],
    'tracked prefixes': [
      none,
      () => [
        ['HELLO', 3],
        ...times(5, (i) => [
          ...words('CLIENT TRACKING ON BCAST'),
          ...times(100_000, (j) => ['PREFIX', `${i}:${j}:`]).flat()
        ])
      ]
    ],
    'scripts × length': [none, () => times(150, (i) => ['SCRIPT', 'LOAD', filled(MiB, `--${i}`)])]
  },
  'a script': {
    '20 000 writes': [none, () => script("for i = 1, 2e4 do redis.call('SET', i, i) end")],
    'many writes': [none, () => script("for i = 1, 1e6 do redis.call('SET', i, i) end")],
    'writes × long values': [
      none,
      () => script("local s = string.rep('x', 1e6) for i = 1, 500 do redis.call('SET', i, s) end")
    ],
    'a long reply': [none, () => script('local t = {} for i = 1, 2e6 do t[i] = i end return t')],
    'a reply that shares its tables': [none, () => script('local t = {1} for i = 1, 22 do t = {t, t} end return t')],
    'a reply of many equal items': [none, () => script(`${manyItems} return t`)],
    'a reply of a large map': [none, () => script('local t = {} for i = 1, 2e6 do t[-i] = 1 end return {map = t}')],
    'cjson of many items': [none, () => script(`${manyItems} return #cjson.encode(t)`)],
    'cjson of long strings': [none, () => script(`${longItems} return #cjson.encode(t)`)],
    'cmsgpack of long strings': [none, () => script(`${longItems} return #cmsgpack.pack(t)`)],
    'a format of long strings': [none, () => script(`${longItems} return #string.format(('%s'):rep(#t), unpack(t))`)],
    'a large read': [manyKeys, () => script("return #redis.call('KEYS', '*')")],
    cjson: [none, () => script("return #cjson.decode('[' .. string.rep('[],', 1e6) .. '1]')")]
  },
  'many keys': eachOn(manyKeys, [
    'KEYS *',
    'SCAN 0 COUNT 10000000',
    'RANGE a z',
    'PAGE a z COUNT 10000000',
    'DBSIZE',
    'DELRANGE a z'
  ]),
  'many pending entries': eachOn(pendingEntries, [
    'XRANGE k - +',
    'XPENDING k g - + 2000000',
    'XINFO STREAM k FULL COUNT 0',
    'XREADGROUP GROUP g c STREAMS k 0',
    'DUMP k',
    'COPY k target',
    'XAUTOCLAIM k g other 0 0 COUNT 2000000',
    'XGROUP DELCONSUMER k g c',
    'XTRIM k MAXLEN 0 DELREF'
  ]),
  'many arguments × a stored key': {
    MGET: onOneKey('SET k 1', 'MGET'),
    ENTRIES: onOneKey('SET k 1', 'ENTRIES'),
    BITOP: onOneKey('SET k 1', 'BITOP OR target'),
    PFCOUNT: onOneKey('PFADD k 1', 'PFCOUNT'),
    SUNION: onOneKey('SADD k 1', 'SUNION'),
    ZINTER: onOneKey('ZADD k 1 1', `ZINTER ${mostKeys}`),
    'JSON.MGET': onOneKey('JSON.SET k $ 1', 'JSON.MGET', mostKeys, () => ['$']),
    XREAD: onOneKey('XADD k 1 f 1', 'XREAD STREAMS', 170_000, () => Array(170_000).fill(0)),
    XREADGROUP: onOneKey('XGROUP CREATE k g 0 MKSTREAM', 'XREADGROUP GROUP g c STREAMS', 170_000, () =>
      Array(170_000).fill(0)
    ),
    'BITOP of a long bitmap': onOneKey('SETBIT k 40000 1', 'BITOP OR target'),
    'COMMAND GETKEYSANDFLAGS': onOneKey('SET k 1', 'COMMAND GETKEYSANDFLAGS MGET')
  },
  'a pattern': {
    'many classes': [longValue, () => [['KEYS', '[a]'.repeat(1_000_000)]]],
    'many ranges': [longValue, () => [['KEYS', `[${'\x80-\x7f'.repeat(1_000_000)}]`]]],
    'a star × a long key': [() => [['SET', filled(20_000), '1']], () => [['KEYS', starPattern]]],
    'a star × a long member': [() => [['SADD', 'k', filled(20_000)]], () => [['SSCAN', 'k', 0, 'MATCH', starPattern]]],
    'a star × a long channel': [none, () => whileSubscribed('PSUBSCRIBE', [['PUBLISH', filled(60_000), '1']])],
    'a star × the messages of a script': [
      none,
      () => whileSubscribed('PSUBSCRIBE', script("for i = 1, 20 do redis.call('PUBLISH', ('x'):rep(10500), i) end"))
    ],
    'a star × a listed channel': [none, () => whileSubscribed('SUBSCRIBE', [['PUBSUB', 'CHANNELS', starPattern]])],
    'subscriptions × length': [none, () => [['PSUBSCRIBE', ...times(500, (i) => filled(60_000, i))]]]
  },
  'a payload': Object.fromEntries(
    Object.entries(payloads).map(([name, payload]) => [name, [none, () => [['RESTORE', 'k', 0, payload()]]]])
  ),
  'a query': {
    '1 000 terms': [texts, () => search(terms(1_000, '|'))],
    'many terms': [texts, () => search(terms(500_000, '|'))],
    'many prefixes': [texts, () => search(terms(10_000, '*|'))],
    'a long phrase': [texts, () => search(`"${terms(500_000, ' ')}"`)],
    'deep brackets': [() => [schemaOf(1, 'TEXT')], () => search(`${'('.repeat(100_000)}w1${')'.repeat(100_000)}`)],
    'parameters × uses': [texts, () => search('$p '.repeat(1_000), 'PARAMS', 2, 'p', filled(MiB), 'DIALECT', 2)],
    'results × returned fields': [texts, () => search('*', 'RETURN', 50_000, ...times(50_000, () => 'f0'))]
  },
  'a declaration': {
    'many fields': [none, () => [schemaOf(100_000, 'TAG')]],
    '1 000 fields': [none, () => [schemaOf(1_000, 'TAG'), ['HSET', 'k', ...fieldsOf(1_000, 'a,b')]]],
    'many prefixes': [none, () => declaring('PREFIX')],
    'many stop words': [none, () => declaring('STOPWORDS')]
  },
  'index entries': {
    'fields × terms': [() => [schemaOf(20, 'TAG')], () => [['HSET', 'k', ...fieldsOf(20, terms(40_000, ','))]]],
    'indexes × long values': [
      () => times(100, (i) => schemaOf(1, 'TEXT', `i${i}`)),
      () => [['HSET', 'k', 'f0', terms(20_000, ' ')]]
    ],
    'a long key × terms': [() => [schemaOf(1, 'TAG')], () => [['HSET', filled(30_000), 'f0', terms(20_000, ',')]]],
    'a transaction × terms': [() => [schemaOf(1, 'TEXT')], () => inTransaction(times(2_000, article))],
    '50 000 terms': [() => [schemaOf(1, 'TAG')], () => [['HSET', 'k', 'f0', terms(50_000, ',')]]],
    'a build of fields × terms': [
      () => [['HSET', 'k', ...fieldsOf(20, terms(40_000, ','))]],
      () => [schemaOf(20, 'TAG')]
    ],
    'a delete of documents × terms': [
      () => [schemaOf(1, 'TEXT'), ...times(2_000, article)],
      () => [['DEL', ...times(2_000, (i) => `a${i}`)]]
    ]
  },
  'JSON paths': {
    'many values': [none, () => [['JSON.SET', 'k', '$', array(3_000_000, '{}')]]],
    'many matches': [() => [['JSON.SET', 'k', '$', array(2_000_000, '1')]], () => [words('JSON.NUMINCRBY k $[*] 1')]],
    'values × a long indent': [
      () => [['JSON.SET', 'k', '$', array(100_000, '1')]],
      () => [['JSON.GET', 'k', 'INDENT', filled(MiB)]]
    ],
    'depth × recursion': [() => [['JSON.SET', 'k', '$', nested(100, '1')]], () => [words('JSON.GET k $..a..a..a..a')]],
    'matches × a long value': [
      () => [['JSON.SET', 'k', '$', array(1_000, '1')]],
      () => [['JSON.SET', 'k', '$[*]', `"${filled(MiB)}"`]]
    ]
  }
}

/** @returns {import('./shape.mjs').Shape[]} */
export const productShapes = () =>
  Object.entries(table).flatMap(([kind, shapes]) =>
    Object.entries(shapes).map(([label, [stored, requests]]) => {
      const name = `${kind}: ${label}`
      const data = typeof stored === 'function' ? { name, requests: stored } : stored
      return { name, kind, data, changesData: true, requests }
    })
  )
