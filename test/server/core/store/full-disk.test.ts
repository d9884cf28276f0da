// Tests a server whose disk is full: its reserve is larger than any disk.

import { once } from 'node:events'
import { connect } from 'node:net'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { open, verify } from '../../../../lib/index.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { Server } from '../../../../server/start/server.ts'
import { seedAdmin } from '../../../../server/start/users.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { databaseExit } from '../../../../server/tooling/local/database-errors.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { RawClient, requestOf } from '../../support/raw-client.ts'
import { filling, removals } from '../../support/removals.ts'
import { useCheapHashes } from '../../support/users.ts'

useCheapHashes()

describe.each(['interval', 'sync'] as const)('with durability %s', (durability) => {
  let directory: ReturnType<typeof temporaryDirectory>
  let store: DatabaseStore
  let server: Server

  beforeEach(async () => {
    directory = temporaryDirectory()
    const db = await open(directory.path)
    await db.put('old', '1')
    await db.close()
    store = await DatabaseStore.open(directory.path, { durability, diskReserveBytes: 2 ** 52 })
    await expect.poll(() => store.database.health, { timeout: 30_000, interval: 5 }).toBe('stopped')
    server = await Server.listen({ store, port: 0 })
  })

  afterEach(async () => {
    await server.stop(0)
    await store.close()
    directory[Symbol.dispose]()
  })

  test('a delete succeeds between the puts of other clients', async () => {
    const [key, old] = [Buffer.from('new'), Buffer.from('old')]
    const put = () => store.write([{ type: 'put', key, value: key }])
    const outcomes = await Promise.allSettled([put(), store.write([{ type: 'del', key: old }]), put()])
    expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'rejected'])
    expect(await store.getMany([key, old])).toEqual([undefined, undefined])
  })

  test('DEL succeeds between refused commands and does not see their effects', async () => {
    using peer = await RawClient.connect(server.address)
    const replies = await peer.ask([requestOf('INCR', 'n'), requestOf('DEL', 'old', 'n'), requestOf('MSET', 'a', 'b')])
    expect(replies.map((reply) => reply.split(/\s/)[0])).toEqual(['-MISCONF', ':1', '-MISCONF'])
  })

  test('in a pipeline of the line protocol, PUT gets -ERR and DELETE succeeds', async () => {
    let replies = ''
    const socket = connect(server.address).on('data', (chunk) => (replies += chunk))
    socket.write('PUT a b\nDELETE old\nGET old\nQUIT\n')
    await once(socket, 'close')
    expect(replies).toMatch(/^-ERR The disk is nearly full.*\n\+OK\n-NOT_FOUND\n/)
  })

  test('a new password of the administrator is stored', async () => {
    await seedAdmin(await Users.open(store), { user: 'root', password: 'new' })
    expect(await (await Users.open(store)).login('root', Buffer.from('new'), '')).toHaveProperty('identity')
  })
})

test('collections shrink on a full disk, and do not grow', async () => {
  using directory = temporaryDirectory()
  for (const diskReserveBytes of [0, 2 ** 52]) {
    const store = await DatabaseStore.open(directory.path, { diskReserveBytes })
    const server = await Server.listen({ store, port: 0 })
    try {
      await using wire = await Wire.connect({ host: '127.0.0.1', port: server.address.port })
      const call = (request: readonly string[]) => wire.call(...request).then(String, String)
      if (diskReserveBytes === 0) for (const request of filling) expect(await call(request)).toMatch(/^\d+$/)
      else {
        await expect.poll(() => store.database.health, { timeout: 30_000, interval: 5 }).toBe('stopped')
        for (const [name = '', key = ''] of filling)
          expect(
            await call(name === 'XIMPORT' ? ['XADD', key, '*', '1', 'new'] : [name, key, '1', 'new']),
            name
          ).toContain('The disk is nearly full')
        for (const [request, reply] of removals) expect(await call(request), request[0]).toBe(reply)
      }
    } finally {
      await server.stop(0)
      await store.close()
    }
  }
  expect(await verify(directory.path)).toMatchObject({ ok: true, collections: { count: 1, orphans: 0 } })
})

test('a password that cannot be stored ends the start with a message', async () => {
  const fail = () => Promise.reject(new Error('The disk is full.'))
  const users = new Users({ records: { list: fail, put: fail, del: fail } })
  const message = 'The password of the user root cannot be stored. The disk is full.'
  const error = await seedAdmin(users, { user: 'root', password: 'new' }).catch((thrown: unknown) => thrown)
  expect(databaseExit(error)).toMatchObject({ exitCode: 3, message })
})
