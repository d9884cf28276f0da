// A client with several addresses leaves a member that has failed in silence, and stays with one that works on a long command.
import { connect as connectSocket, createServer, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import { Client } from '../../../server/client/client.ts'
import type { Asked } from '../support/fake-server.ts'
import { turns } from '../support/turns.ts'
import { environment, listen, open, useFakeConnections } from './support/fake-connections.ts'

useFakeConnections()

const member =
  (role: () => string, value?: string) =>
  ({ words: [name] }: Asked) => {
    if (name === 'HELLO') return `%1\r\n+role\r\n+${role()}\r\n`
    return name === 'GET' ? value : '+OK\r\n'
  }

/** A path to the port that can begin to drop everything. */
async function pathTo(port: number) {
  const sockets: Socket[] = []
  const path = { port: 0, isBlackHole: false, connections: 0 }
  const relay = createServer((near) => {
    path.connections++
    const far = connectSocket(port, '127.0.0.1')
    sockets.push(near, far)
    near.on('data', (bytes) => path.isBlackHole || far.write(bytes)).on('error', () => {})
    far.on('data', (bytes) => path.isBlackHole || near.write(bytes)).on('error', () => {})
  })
  await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve))
  open.push({
    close() {
      for (const socket of sockets) socket.destroy()
      return new Promise((resolve) => relay.close(resolve))
    }
  })
  return Object.assign(path, { port: (relay.address() as { port: number }).port })
}

async function start(roleOfOther: string) {
  const first = await listen(member(() => 'master'))
  const other = await listen(member(() => roleOfOther, '$5\r\nother\r\n'))
  const path = await pathTo(first.port)
  const addresses = [path.port, other.port].map((port) => `127.0.0.1:${port}`)
  const client = await Client.connect({ addresses, poolSize: 1, environment })
  open.unshift(client)
  const value = client.get('a')
  await first.until(() => first.lines.includes('GET a'))
  const answer = () => first.asked.find(({ words }) => words[0] === 'GET')?.socket.write('$5\r\nfirst\r\n')
  return { first, other, path, value, answer }
}

test('the calls move to the new leader when the old one answers nothing', async () => {
  const { other, path, value } = await start('master')
  path.isBlackHole = true
  environment.advance(2_000)
  await expect.poll(() => path.connections).toBe(2)
  environment.advance(2_000)
  // The pause before the next connection is shorter than this.
  await other.until(() => other.sockets.some(({ closed }) => closed))
  environment.advance(100)
  expect(await value).toBe('other')
})

test('a long command of a living member goes on, although another one leads', async () => {
  const { first, other, path, value, answer } = await start('master')
  environment.advance(2_000)
  await first.until(() => first.asked.filter(({ words }) => words[0] === 'CLIENT').length === 2)
  await turns(50)
  answer()
  expect([await value, path.connections, other.sockets.length]).toEqual(['first', 2, 0])
})

test('a silent member keeps the calls while no other one leads', async () => {
  const { other, path, value, answer } = await start('replica')
  path.isBlackHole = true
  environment.advance(2_000)
  await expect.poll(() => path.connections).toBe(2)
  environment.advance(2_000)
  await other.until(() => other.sockets.some(({ closed }) => closed))
  path.isBlackHole = false
  answer()
  expect(await value).toBe('first')
})
