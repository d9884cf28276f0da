// Who may use Redis over HTTP.
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { scratch } from '../../../support/directory.ts'
import { until } from '../../cluster/shards/support/served-shards.ts'
import { redisOf, served } from '../../start/support.ts'
import { call, commands, opened, servedRest } from './support.ts'

test('a page of another origin gets nothing, also from a server without users', async () => {
  const { rest } = await servedRest()
  const headers = { origin: 'https://example.com' }
  const responses = await Promise.all([
    fetch(`${rest.url}/set/a/1`),
    fetch(`${rest.url}/set/a/1?_token=${rest.token}`),
    fetch(rest.url, { method: 'POST', headers, body: '["SET","a",1]' }),
    fetch(rest.url, { method: 'OPTIONS', headers: { ...headers, 'access-control-request-headers': 'authorization' } })
  ])
  expect(responses.map(({ status }) => status)).toEqual([401, 401, 401, 405])
  expect(responses.some((response) => response.headers.has('access-control-allow-origin'))).toBe(false)
  expect(await call({ ...rest, token: 'default:any' }, '/set/a/1')).toMatch(/^401 /)
  expect(await call(rest, '/dbsize')).toBe('200 {"result":0}')
})

test('the configured token ends with the first user', async () => {
  const server = await servedRest({ http: { rest_token: 'a:b%20' } })
  const rest = { ...server.rest, token: 'a:b%20' }
  const events = text(await opened(rest, '/subscribe/a'))
  await redisOf(server).call('ACL', ...'SETUSER default on >secret ~* &* +@all'.split(' '))
  expect(await events).toBe('data: subscribe,a,1\n\n')
  expect(await call(rest, '/ping')).toMatch(/^401 /)
  expect(() => server.rest).toThrow('This server has users')
})

test('a token has the present rights of its user, also after a restart, and is not logged', async () => {
  const logged: string[] = []
  const note = (line: string): unknown => logged.push(line)
  const config = { auth: { user: 'r:t', password: 'secret %41é' }, logging: { level: 'debug' as const } }
  const options = { path: scratch(), rest: true, config, logger: { debug: note, info: note, warn: note, error: note } }
  const first = await served(options)
  await call(first.rest, '/', 'ACL SETUSER ann on >secret1 ~a* &a +@read'.split(' '))
  await first.close()
  const server = await served(options)
  const [ann, admin] = [{ ...server.rest, token: 'ann:secret1' }, redisOf(server)]
  const change = (...rules: string[]) => admin.call('ACL', 'SETUSER', 'ann', ...rules)
  for (const path of ['/incr/a', '/get/b', '/subscribe/b', '/monitor'])
    expect(await call(ann, path)).toMatch(/^400 .*NOPERM/)
  const events = text(await opened(ann, '/subscribe/a'))
  await change('+@read', '+@write', '-multi', '>secret2')
  expect(await call(ann, '/multi-exec', commands('INCR a'))).toMatch(/^400 .*NOPERM/)
  expect(await call(ann, '/incr/a')).toBe('200 {"result":1}')
  expect(await admin.publish('a', 'still')).toBe(1)
  const waiting = call(ann, '/blpop/a2/0')
  await until(async () => (await admin.info('clients')).includes('blocked_clients:1'))
  await change('<secret1')
  expect(await events).toContain('still')
  expect(await waiting).toMatch(/^503 /)
  expect(await call(ann, '/ping')).toMatch(/^401 /)
  const denials = String(await admin.call('ACL', 'LOG'))
  expect(denials).toContain('name=rest')
  expect(`${denials} ${logged}`).not.toContain('secret')
})

test.each(['resetpass >other', 'off'])('a blocked request takes no element after "%s"', async (rules) => {
  const server = await servedRest({ auth: { password: 'secret' } })
  const admin = redisOf(server)
  await admin.call('ACL', ...'SETUSER ann on >mine ~* +@all'.split(' '))
  const waiting = call({ ...server.rest, token: 'ann:mine' }, '/blpop/jobs/0')
  await until(async () => (await admin.info('clients')).includes('blocked_clients:1'))
  await Promise.all([admin.call('ACL', 'SETUSER', 'ann', ...rules.split(' ')), admin.rpush('jobs', 'one')])
  expect(await waiting).not.toMatch(/^200 /)
  expect(await admin.llen('jobs')).toBe(1)
})

test.each([{}, { auth: { password: 'right' } }])('wrong tokens are throttled with %o', async (config) => {
  const { rest } = await servedRest(config)
  await until(async () => (await call({ ...rest, token: 'default:wrong' }, '/ping')).startsWith('429 '))
  expect(await call(rest, '/ping')).toBe('200 {"result":"PONG"}')
})

test('a token that could never work is refused at the start', async () => {
  await expect(servedRest({ http: { rest_token: 'a b' } })).rejects.toThrow('without spaces')
  await expect(servedRest({ http: { rest_token: 'a' }, auth: { password: 'b' } })).rejects.toThrow('<user>:<password>')
})
