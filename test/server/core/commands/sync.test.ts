// SYNC after REPLCONF rdb-only. test/system/redis/export.test.ts has redis-cli itself.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { MemorySocket } from '../../../../server/base/net/memory-socket.ts'
import { scratch } from '../../../support/directory.ts'
import { run } from '../../cli/support/in-process.ts'
import { ServedShards } from '../../cluster/shards/support/served-shards.ts'
import { connectTo } from '../../support/ask.ts'
import { respOf, socketTo } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'
import { turns } from '../../support/turns.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

/** Resolves when the file has begun. */
async function beginSync(port: number, ...options: string[]) {
  const socket = socketTo({ port })
  socket.write(respOf('REPLCONF', 'rdb-only', '1', ...options))
  await once(socket, 'data')
  socket.pause().write('SYNC\r\n')
  await once(socket, 'readable')
  return socket
}

async function download(socket: Awaited<ReturnType<typeof beginSync>>) {
  const [bytes, path] = [Buffer.concat(await socket.toArray()), join(scratch(), 'dump.rdb')]
  const file = bytes.subarray(bytes.indexOf('\n') + 1)
  writeFileSync(path, file)
  const { stdout, stderr } = await run(['import', path, '--dry-run', '--json'])
  expect(stdout, stderr).not.toBe('')
  return { ...JSON.parse(stdout), head: bytes.toString('latin1', 0, bytes.indexOf('\r')), file }
}

async function filled() {
  const store = await databaseStore()
  const server = await served({ store })
  const { address } = server
  const ask = await connectTo(address)
  await ask('MSET', ...Array.from({ length: 1_200 }, (_, i) => i))
  await ask('SELECT 3')
  await ask('SETRANGE long 12000000 x')
  return { store, server, ask, port: address.port }
}

test.each(['eof', 'psync2'])('the file shows one moment, with the capability %s', async (capability) => {
  const { ask, port } = await filled()
  const socket = await beginSync(port, 'capa', capability)
  await ask('FLUSHALL')
  const { head, file, entries } = await download(socket)
  expect([head, entries]).toEqual([capability === 'eof' ? `$EOF:${file.subarray(-40)}` : `$${file.length}`, 601])
})

test('the snapshot is closed if the client leaves', async () => {
  const { store, port } = await filled()
  const snapshot = await store.reads.pin()
  using _pin = vi.spyOn(store.reads, 'pin').mockResolvedValueOnce(snapshot)
  using close = vi.spyOn(snapshot, 'close')
  ;(await beginSync(port, 'capa', 'eof')).destroy()
  await expect.poll(() => close.mock.calls.length).toBe(1)
})

test('the snapshot is closed if the client takes nothing for a minute', async () => {
  const { store, server } = await filled()
  const snapshot = await store.reads.pin()
  const ends = MemorySocket.pair()
  using _pin = vi.spyOn(store.reads, 'pin').mockResolvedValueOnce(snapshot)
  using close = vi.spyOn(snapshot, 'close')
  using timer = vi.spyOn(ends.server, 'setTimeout')
  server.accept(ends.server)
  ends.client.write(Buffer.concat([respOf('REPLCONF', 'rdb-only', '1', 'capa', 'eof'), respOf('SYNC')]))
  while (timer.mock.calls.length === 0) await turns(1)
  expect(timer).toHaveBeenCalledWith(60_000)
  ends.server.emit('timeout')
  while (close.mock.calls.length === 0) await turns(1)
})

test('a follower of a shard gives the keys of its slots, and an import says so', async () => {
  const site = await ServedShards.start({ a: 2, b: 1 })
  const ask = await connectTo({ port: site.leader('a').port })
  for (const key of 'abc') await ask(`SET ${key} 1`)
  await ask('FUNCTION LOAD', "#!lua name=one\nredis.register_function('f', function() end)")
  await site.move('a', 'b', [[8192, 16383]])
  const { entries, assumed } = await download(await beginSync(site.member('a', 2).port, 'capa', 'eof'))
  expect([entries, assumed]).toEqual([2, [expect.stringContaining('slots 0-8191'), 'Libraries of functions: 1.']])
})

test('replicas, transactions and other users are refused', async () => {
  const ask = await connectTo((await served({ users: await usersWith('ada', 'on') })).address)
  await ask('AUTH secret')
  expect(await ask('REPLCONF capa eof capa psync2')).toBe('+OK')
  for (const line of ['REPLCONF listening-port 1', 'PSYNC ? -1', 'SYNC']) expect(await ask(line)).toContain('by Raft')
  await ask('REPLCONF rdb-only 1')
  await ask('MULTI')
  expect(await ask('SYNC')).toMatch(/^-ERR .*transaction/)
  await ask('DISCARD')
  for (const rules of ['~* +@read +@write', '~app:* +@all']) {
    await ask('AUTH secret')
    await ask(`ACL SETUSER ada reset on >pw ${rules}`)
    await ask('AUTH ada pw')
    expect(await ask('SYNC')).toMatch(/^-NOPERM/)
  }
})
