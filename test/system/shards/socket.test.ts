// A Unix socket needs no TLS, but the connections that follow from it to other members carry the password.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Client } from '../../../server/client/client.ts'
import type { Target } from '../../../server/client/endpoints.ts'
import { realEnvironment } from '../../../server/client/environment.ts'
import { ServedShards } from '../../server/cluster/shards/support/served-shards.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { varve } from '../../support/varve.ts'
import { needsEtcd } from './support/shards.ts'
import { etcdOfTest } from './support/with-etcd.ts'

const password = 'a long secret'

test.runIf(skipUnless(...needsEtcd))('users of a socket reach other members only with TLS', async () => {
  const [root, { endpoints }] = [scratch(), await etcdOfTest()]
  const { ca, first } = makeCertificates(root)
  const site = await ServedShards.start({ a: 2, b: 1 }, ({ group, id }) => ({
    tls: { ...first, ca: ca.cert },
    auth: { password },
    server: { socket: join(root, `${group}${id}`) },
    shards: { etcd_endpoints: endpoints }
  }))
  await site.move('a', 'b', [[0, 8_191]])
  const socket = join(root, 'a2')
  const cases = [
    ['shell', 'SET b 1\n'],
    ['shell', 'MULTI\nSET b 1\nEXEC\n'],
    ['set b 1'],
    [`shards add 127.0.0.1:${site.member('b').port} --dry-run`],
    ['shards init --dry-run']
  ]
  const env = { VARVE_PASSWORD: password, NODE_EXTRA_CA_CERTS: ca.cert }
  const runs = cases.map(async ([line = '', input = '']) => {
    const { code, stderr } = await varve([...line.split(' '), '--socket', socket, '--user', 'default'], { input, env })
    expect.soft(code, `${line}: ${stderr}`).toBe(0)
  })
  await Promise.all(runs)

  const withCa = ['--socket', socket, '--user', 'default', '--ca', ca.cert]
  const routed = ['set b 1', 'get b', 'del f', 'scan'].map(async (line) => {
    const { code, stderr } = await varve([...line.split(' '), ...withCa], { env: { VARVE_PASSWORD: password } })
    expect.soft(code, `${line} with --ca: ${stderr}`).toBe(0)
  })
  await Promise.all(routed)

  const dial = (target: Target) => {
    expect.soft(target.socket ?? target.tls).toBeDefined()
    return realEnvironment.dial({ ...target, tls: target.tls && { ca: readFileSync(ca.cert) } })
  }
  await using client = await Client.connect({ socket, password, environment: { ...realEnvironment, dial } })
  expect(await client.getMany(['a', 'b'])).toEqual([undefined, '1'])
})
