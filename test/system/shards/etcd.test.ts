// The client of etcd against real etcd. Its time limits and periodic checks run only when a test says so.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, cpSync, rmSync } from 'node:fs'
import { createServer, type RequestListener, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import type { Clock } from '../../../lib/base/clock.ts'
import type { EtcdConfig } from '../../../server/base/config/config.ts'
import { systemClock } from '../../../server/base/net/clock.ts'
import { Etcd } from '../../../server/cluster/shards/etcd/etcd.ts'
import { answerMsMax, Gateway } from '../../../server/cluster/shards/etcd/gateway.ts'
import { checkMs, Mirror } from '../../../server/cluster/shards/etcd/mirror.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { needsEtcd } from './support/shards.ts'
import { cheapHashes, etcdOfTest, login, requireLogins } from './support/with-etcd.ts'

class HeldClock implements Clock {
  readonly #held = new Map<() => void, number>()
  readonly monotonicMs = (): number => 0
  readonly dateMs = this.monotonicMs

  after(ms: number, call: () => void): () => void {
    if (ms !== answerMsMax && ms !== checkMs) return systemClock.after(ms / 50, call)
    this.#held.set(call, ms)
    return () => this.#held.delete(call)
  }

  /** Waits for a timer of this length, and runs it. */
  async fire(ms: number): Promise<void> {
    await expect.poll(() => [...this.#held.values()]).toContain(ms)
    for (const [call, length] of [...this.#held]) if (length === ms && this.#held.delete(call)) call()
  }
}

function clientOf(endpoints: readonly string[], more: Partial<EtcdConfig> = {}) {
  const [config, clock] = [{ endpoints, prefix: '/varve/', ...more }, new HeldClock()]
  const [etcd, gateway] = [new Etcd(config, clock), new Gateway(config, clock)]
  atEnd(() => etcd.close())
  atEnd(() => gateway.close())
  const mirrored = () => {
    const mirror = new Mirror(etcd, '', clock, () => {})
    atEnd(() => mirror.close())
    return () => mirror.error ?? Object.fromEntries([...mirror.entries].map(([key, { value }]) => [key, value]))
  }
  const put = (key: string, value: unknown) => etcd.transact([], [{ put: key, value }])
  return { etcd, clock, mirrored, put, send: (path: string, body = {}) => gateway.send({ path, body }) }
}

async function httpServer(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  atEnd(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Passes requests on to etcd, and a watch only after `beforeWatch`. */
const relayTo = (url: string, beforeWatch: () => Promise<unknown>): Promise<string> =>
  httpServer(async (asked, reply) => {
    if (asked.url === '/v3/watch') await beforeWatch()
    const sent = request(url + asked.url, { method: 'POST', agent: false }, (answer) => answer.pipe(reply))
    asked.pipe(sent).on('error', () => reply.destroy())
  })

describe.runIf(skipUnless(...needsEtcd))('the client of etcd', () => {
  test('a lease holds a key, and guards writes until it ends', async () => {
    const { etcd } = clientOf((await etcdOfTest()).endpoints)
    const lease = (await etcd.acquire('lock', 'first', 600)) ?? ''
    const guarded = (value: string) => etcd.transact([{ key: 'lock', lease }], [{ put: 'ä', value }])
    expect(await etcd.acquire('lock', 'second', 600)).toBeUndefined()
    expect([await etcd.renew(lease), await guarded('in time')]).toEqual([true, true])
    await etcd.revoke(lease)
    expect([await etcd.renew(lease), await guarded('late')]).toEqual([false, false])
    await etcd.acquire('lock', 'second', 600)
    expect(await guarded('later')).toBe(false)
    expect((await etcd.list('')).entries).toMatchObject([{ value: 'second' }, { key: 'ä', value: 'in time' }])
  })

  test('fails over from a member that is down, hangs or has no leader, and stays with the next', async () => {
    const flags = ['--heartbeat-interval', '20', '--election-timeout', '200']
    const [pair, hanging, good] = await Promise.all([etcdOfTest({ size: 2, flags }), etcdOfTest(), etcdOfTest()])
    const alone = clientOf(pair.endpoints.slice(1))
    await pair.first.stop()
    await expect
      .poll(async () => (await (await fetch(`${pair.endpoints[1]}/metrics`)).text()).includes('has_leader 0'))
      .toBe(true)
    await expect(alone.put('a', 0)).rejects.toThrow(/no leader.*majority/)
    hanging.first.process?.signal('SIGSTOP')
    const { put, etcd, clock } = clientOf([...hanging.endpoints, ...pair.endpoints, ...good.endpoints])
    await Promise.all([put('a', 1), clock.fire(answerMsMax)])
    expect(await etcd.get('a')).toMatchObject({ value: 1 })

    const closing = clientOf(hanging.endpoints)
    const pending = closing.put('a', 2)
    closing.etcd.close()
    await expect(pending).rejects.toThrow()
  })

  test('logs in when etcd begins to require it, and again when the token is invalid', async () => {
    const { endpoints } = await etcdOfTest({ flags: cheapHashes })
    const [user, anonymous] = [clientOf(endpoints, login), clientOf(endpoints)]
    await user.put('a', 1)
    await requireLogins(anonymous)
    await user.put('a', 2)
    // This ends all tokens of the user.
    await clientOf(endpoints, { ...login, user: 'root' }).send('auth/user/changepw', {
      name: 'varve',
      password: 'sécret'
    })
    const state = user.mirrored()
    await expect.poll(state).toEqual({ a: 2 })
    expect(await user.etcd.renew((await user.etcd.acquire('b', 3, 600)) ?? '')).toBe(true)
    await expect.poll(state).toEqual({ a: 2, b: 3 })
    await expect(anonymous.put('a', 0)).rejects.toThrow('set shards.etcd_user')
    await expect(clientOf(endpoints, { ...login, password: 'x' }).put('a', 0)).rejects.toThrow('shards.etcd_password')
    await expect(clientOf(endpoints, { ...login, prefix: '/other/' }).put('a', 0)).rejects.toThrow('Grant')
  })

  test('uses TLS with a client certificate, also with a login, and explains each failure', async () => {
    const cwd = scratch()
    const { ca, first, client, stranger } = makeCertificates(cwd)
    const files = ['--cert-file', first.cert, '--key-file', first.key, '--trusted-ca-file', ca.cert]
    const { endpoints } = await etcdOfTest({ scheme: 'https', flags: [...files, '--client-cert-auth', ...cheapHashes] })
    const failureOf = (config: Partial<EtcdConfig>) => clientOf(endpoints, config).put('a', 0).catch(String)
    expect(await failureOf(client)).toContain('with shards.etcd_ca')
    expect(await failureOf({ ca: ca.cert })).toContain('shards.etcd_cert')
    expect(await failureOf({ ca: ca.cert, ...stranger })).toContain('shards.etcd_cert')
    expect(await failureOf({ ca: join(cwd, 'missing') })).toMatch(/ENOENT.*shards.etcd_ca/)
    expect(await failureOf({ endpoints: endpoints.map((url) => url.replace('https', 'http')) })).toContain('https://')

    const renewed = clientOf(endpoints, { ...client, ca: stranger.cert })
    await expect(renewed.put('a', 0)).rejects.toThrow('shards.etcd_ca')
    copyFileSync(ca.cert, stranger.cert)
    await requireLogins(renewed)
    expect(await failureOf({ ca: ca.cert, ...client, ...login })).toContain('without a common name')
    const openssl = (words: string) => promisify(execFile)('openssl', words.split(' '), { cwd })
    await openssl('req -new -key client-key.pem -subj /O=varve -out client.csr')
    await openssl('x509 -req -sha256 -CA ca.pem -CAkey ca-key.pem -in client.csr -extfile client.ext -out client.pem')
    expect(await clientOf(endpoints, { ca: ca.cert, ...client, ...login }).put('a', 1)).toBe(true)
  })

  test('a mirror survives the compaction of its revision, and a silent watch', async () => {
    const { first, endpoints } = await etcdOfTest()
    const { put, send, etcd } = clientOf(endpoints)
    let watches = 0
    const compacting = await relayTo(first.url, async () => {
      if (watches++ > 0) return
      for (const value of [1, 2, 3]) await put('a', value)
      await send('kv/compaction', { revision: (await etcd.list('')).revision, physical: true })
    })
    const state = clientOf([compacting]).mirrored()
    await expect.poll(state).toEqual({ a: 3 })
    await put('b', 4)
    await expect.poll(state).toEqual({ a: 3, b: 4 })
    expect(watches).toBe(2)

    const silent = clientOf([await relayTo(first.url, () => new Promise(() => {}))])
    const late = silent.mirrored()
    await expect.poll(late).toEqual({ a: 3, b: 4 })
    for (const [write, after] of [
      [{ deletePrefix: 'a' }, { b: 4 }],
      [{ put: 'b', value: 5 }, { b: 5 }]
    ] as const) {
      await etcd.transact([], [write])
      await silent.clock.fire(checkMs)
      await expect.poll(late).toEqual(after)
      await expect.poll(state).toEqual(after)
    }
  })

  test('a mirror follows etcd back to an old revision', async () => {
    const { first, endpoints } = await etcdOfTest()
    const { put, mirrored } = clientOf(endpoints)
    const [state, copy] = [mirrored(), scratch()]
    await put('a', 1)
    await first.stop()
    await expect.poll(state).toContain('Start it')
    cpSync(first.directory, copy, { recursive: true })
    await first.start()
    for (const value of [2, 3, 4]) await put('b', value)
    await expect.poll(state).toEqual({ a: 1, b: 4 })
    await first.stop()
    rmSync(first.directory, { recursive: true })
    cpSync(copy, first.directory, { recursive: true })
    await first.start()
    await expect.poll(state).toEqual({ a: 1 })
    await put('c', 5)
    await expect.poll(state).toEqual({ a: 1, c: 5 })
  })
})

test('no endpoint, and a server that is not etcd, are explained', async () => {
  await expect(clientOf([]).put('a', 1)).rejects.toThrow('Set shards.etcd_endpoints')
  for (const body of ['', '<html>', '{}', 'null', '{"error":7}']) {
    const url = await httpServer((_, reply) => reply.end(body))
    await expect(clientOf([url]).put('a', 1)).rejects.toThrow('client port of etcd')
  }
  const endless = await httpServer((_, reply) => reply.write('x'.repeat(9 * 2 ** 20)))
  await expect(clientOf([endless]).put('a', 1)).rejects.toThrow('over 8 MiB')
})
