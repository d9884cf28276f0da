// The socket of a shared directory, and the messages on it.
import { once } from 'node:events'
import { chmodSync, existsSync, linkSync, mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { createConnection, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { describe, expect, test } from 'vitest'
import { destroy, open, repair, verify } from '../../../lib/index.ts'
import { Channel } from '../../../lib/sharing/processes/channel.ts'
import { connect, listen, protocolVersion } from '../../../lib/sharing/processes/socket.ts'
import { createSocketFile, withAddress } from '../../../lib/sharing/processes/socket-file.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { needsUnixSockets, skipUnless } from '../../support/skip.ts'
import { closedDatabase, failureOf } from '../support/databases.ts'

const never = new AbortController().signal
const none = Buffer.alloc(0)

async function listening(directory = scratch()) {
  const admitted: Channel[] = []
  const listener = await listen(directory, (channel) => {
    admitted.push(channel)
    atEnd(() => channel.destroy())
  })
  atEnd(() => listener.close())
  const pair = async (path = directory) => {
    const channel = await connect(path, never)
    expect(channel).toBeInstanceOf(Channel)
    return [admitted.at(-1), channel] as [owner: Channel, other: Channel]
  }
  return { directory, admitted, listener, pair }
}

function received(channel: Channel): Promise<{ messages: [string, Buffer][]; isComplete: boolean }> {
  const messages: [string, Buffer][] = []
  return new Promise((resolve) =>
    channel.start(
      (...message) => messages.push(message),
      (isComplete) => resolve({ messages, isComplete })
    )
  )
}

function frameOf(text: string): Buffer {
  const frame = Buffer.concat([Buffer.alloc(8), Buffer.from(text)])
  frame.writeUInt32LE(frame.length - 8)
  return frame
}

async function rawSocket(directory: string): Promise<{ socket: Socket; closed: Promise<unknown> }> {
  const socket = await withAddress(directory, async (path) => {
    const made = createConnection({ path }).on('error', () => {})
    return once(made, 'data').then(() => made)
  })
  return { socket, closed: new Promise((resolve) => socket.once('close', resolve)) }
}

/** A directory whose listener sends these texts and nothing else. */
async function mockOwner(...texts: string[]): Promise<string> {
  const directory = scratch()
  const server = createServer((socket) =>
    socket
      .on('error', () => {})
      .resume()
      .write(Buffer.concat(texts.map(frameOf)))
  )
  const file = await createSocketFile(directory, server)
  atEnd(() => [file.remove(), server.close()])
  return directory
}

test('messages of all sizes arrive in order, and a receiver that does not read holds the sender back', async () => {
  const [owner, other] = await (await listening()).pair()
  const sent = [0, 1, 65_530, 8 << 20, 3].map((size) => ['ü'.repeat(size % 7), Buffer.alloc(size, `${size}`)] as const)
  for (const [text, bytes] of sent) other.send(text, bytes)
  expect(other.queuedBytes).toBeGreaterThan(8 << 20)
  const receiving = received(owner)
  await expect.poll(() => other.queuedBytes).toBe(0)
  await other.end()
  const { messages, isComplete } = await receiving
  expect(messages.map(([text, bytes], i) => [text, sent[i]?.[1].equals(bytes)])).toEqual(
    sent.map(([text]) => [text, true])
  )
  expect([isComplete, owner.peerPid, other.peerPid]).toEqual([true, process.pid, process.pid])
})

test('frames may be split anywhere, and an incomplete one is dropped', async () => {
  const bytes = Buffer.concat(['first', '', 'third', 'cut'].map(frameOf)).subarray(0, -1)
  for (let size = 1; size <= bytes.length; size++) {
    const stream = new PassThrough({ objectMode: true })
    const receiving = received(new Channel(Object.assign(stream, { unref: () => stream }) as unknown as Socket))
    for (let at = 0; at < bytes.length; at += size) stream.write(bytes.subarray(at, at + size))
    stream.end()
    expect((await receiving).messages.map(([text]) => text)).toEqual(['first', '', 'third'])
  }
})

test('a receiver that throws closes only its channel', async () => {
  const { pair } = await listening()
  const [owner, other] = await pair()
  other.send('{', none)
  expect(await new Promise((resolve) => owner.start((text) => JSON.parse(text), resolve))).toBe(false)
  await pair()
})

test('a long path and a link lead to the same socket, which leaves no file', async () => {
  const folder = scratch()
  const long = join(folder, 'ü'.repeat(70))
  mkdirSync(long)
  symlinkSync(long, join(folder, 'link'), 'junction')
  const { pair, listener } = await listening(long)
  await pair()
  await pair(join(folder, 'link'))
  expect(readdirSync(long)).toEqual(['SOCKET'])
  await listener.close()
  expect([readdirSync(long), readdirSync(folder).length, await connect(long, never)]).toEqual([[], 2, 'absent'])
})

test('a stale socket disturbs nothing', async () => {
  const directory = await closedDatabase()
  const [path, kept] = [join(directory, 'SOCKET'), join(directory, 'kept')]
  const leaveStale = async () => {
    const { listener, pair } = await listening(directory)
    // A named pipe exists for as long as one of its connections does.
    for (const channel of await pair()) channel.destroy()
    linkSync(path, kept)
    await listener.close()
    renameSync(kept, path)
  }
  await leaveStale()
  expect(await connect(directory, never)).toBe('absent')
  expect([(await verify(directory)).ok, (await repair(directory)).ok]).toEqual([true, true])
  await leaveStale()
  await (await open(directory)).close()
  expect(existsSync(path)).toBe(false)
  await (await open(directory, { shared: true })).close()
  await leaveStale()
  await destroy(directory)
  expect(existsSync(directory)).toBe(false)
})

test('garbage, and a greeting without the proof, are not admitted', async () => {
  const directory = scratch()
  chmodSync(directory, 0o775)
  const { admitted, pair } = await listening(directory)
  const texts = ['', 'null', '{', JSON.stringify({ protocol: protocolVersion, pid: 1 })]
  for (const bytes of [Buffer.from('GET / HTTP/1.1\r\n\r\n'), Buffer.alloc(64, 255), ...texts.map(frameOf)]) {
    const { socket, closed } = await rawSocket(directory)
    socket.write(bytes)
    await closed
  }
  expect(admitted).toEqual([])
  await pair()
  expect(readdirSync(directory)).toEqual(['SOCKET'])
})

test('silent connections are limited, and keep no process out', async () => {
  const { directory, pair } = await listening()
  const first = await rawSocket(directory)
  for (let i = 0; i < 128; i++) await rawSocket(directory)
  await first.closed
  await pair()
})

test('an owner that is silent, has another protocol, or does not rename the proof is not used', async () => {
  expect(await connect(await mockOwner(), AbortSignal.timeout(10))).toBe('silent')
  const newer = await mockOwner(JSON.stringify({ protocol: protocolVersion + 1, pid: 7 }))
  expect((await failureOf(() => connect(newer, never))).code).toBe('VARVE_UNSUPPORTED')
  const greeting = JSON.stringify({ protocol: protocolVersion, pid: 7, challenge: 'a'.repeat(24) })
  expect(await connect(await mockOwner(greeting, 'welcome'), never)).toBe('absent')
})

describe.runIf(skipUnless(...needsUnixSockets))('a Unix socket', () => {
  test('delivers the last messages of an owner to a process that is still writing', async () => {
    const [owner, other] = await (await listening()).pair()
    owner.send('last', none)
    owner.destroy()
    other.send('late', none)
    expect(other.isWritable).toBe(false)
    expect(await received(other)).toEqual({ messages: [['last', none]], isComplete: true })
  })

  test('stays when the owner of an earlier directory at its path closes', async () => {
    const { directory, listener } = await listening()
    renameSync(directory, join(scratch(), 'old'))
    mkdirSync(directory)
    const { pair } = await listening(directory)
    await listener.close()
    await pair()
  })
})
