// Tests the reactor in the event loop of Node.js: callbacks, release at any time, and the end of its thread.
// asan: yes
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { test as anyTest, describe, expect } from 'vitest'
import native from '#native'
import { needsReactor, skipUnless } from '../support/skip.ts'

const test = anyTest.runIf(skipUnless(...needsReactor))

const [accepted, data, end, , gone] = [1, 2, 3, 4, 5]

interface ReactorEvent {
  readonly connection: number
  readonly kind: number
  readonly text: string
}

/** Resolves when the connection is closed, also by a reset. */
const closed = (client: Socket): Promise<void> =>
  new Promise((resolve) => client.resume().once('close', () => resolve()))

/** A listening reactor that records its events. */
class RecordingReactor {
  readonly reactor: native.Reactor
  readonly port: number
  readonly events: ReactorEvent[] = []
  readonly #buffer = Buffer.alloc(64 * 2 ** 10)
  readonly #events = new Int32Array(3 + 3 * 64)
  #wake = () => {}

  constructor() {
    this.reactor = native.openReactor(() => this.#take())
    this.port = Number(native.listen(this.reactor, '127.0.0.1', 0, 16).split(' ')[1])
  }

  #take(): void {
    native.takeEvents(this.reactor, this.#buffer, 0, this.#events)
    const [count = 0] = this.#events
    let at = 0
    for (let i = 0; i < count; i++) {
      const [connection = -1, kind = -1, detail = 0] = this.#events.subarray(3 + 3 * i)
      const length = kind === data ? detail : 0
      this.events.push({ connection, kind, text: this.#buffer.toString('latin1', at, at + length) })
      at += length
    }
    this.#wake()
  }

  /** Waits for the next event of this kind. */
  async next(wanted: number): Promise<ReactorEvent> {
    for (;;) {
      const at = this.events.findIndex(({ kind }) => kind === wanted)
      if (at !== -1) return this.events.splice(at, 1)[0] as ReactorEvent
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
  }

  async dial(): Promise<{ client: Socket; connection: number }> {
    const client = connect(this.port, '127.0.0.1')
    await once(client, 'connect')
    client.on('error', () => {})
    return { client, connection: (await this.next(accepted)).connection }
  }
}

test('calls back when there are events, and sends data', async () => {
  const listening = new RecordingReactor()
  const one = await listening.dial()
  const two = await listening.dial()
  one.client.write('first')
  expect(await listening.next(data)).toMatchObject({ connection: one.connection, text: 'first' })
  const parts = new Uint32Array([one.connection, 3, two.connection, 6, 77, 9])
  native.writeParts(listening.reactor, Buffer.from('oneTWO???'), parts, 3)
  expect([...parts]).toEqual([one.connection, 0, two.connection, 0, 77, 0])
  expect(String((await once(one.client, 'data'))[0])).toBe('one')
  expect(String((await once(two.client, 'data'))[0])).toBe('TWO')
  two.client.end()
  expect(await listening.next(end)).toMatchObject({ connection: two.connection })
  one.client.resetAndDestroy()
  expect(await listening.next(gone)).toMatchObject({ connection: one.connection })
  expect(native.writeConnection(listening.reactor, one.connection, Buffer.from('x'))).toBe(0)
  native.release(listening.reactor)
  expect(() => native.stopListening(listening.reactor)).toThrow('must be a live Reactor handle')
})

test('release closes all connections, also when it is called from the callback', async () => {
  const reactor: native.Reactor = native.openReactor(() => native.release(reactor))
  const port = Number(native.listen(reactor, '127.0.0.1', 0, 16).split(' ')[1])
  const client = connect(port, '127.0.0.1')
  client.on('error', () => {})
  await closed(client)
  const again = connect(port, '127.0.0.1')
  const [error] = await once(again, 'error')
  expect(error).toMatchObject({ code: 'ECONNREFUSED' })
})

test('writeParts rejects parts that are not in order, or outside the bytes', () => {
  const reactor = native.openReactor(() => {})
  const bytes = Buffer.alloc(10)
  expect(() => native.writeParts(reactor, bytes, new Uint32Array([0, 5, 0, 4]), 2)).toThrow('in order')
  expect(() => native.writeParts(reactor, bytes, new Uint32Array([0, 11]), 1)).toThrow('within')
  expect(() => native.takeEvents(reactor, bytes, 11, new Int32Array(9))).toThrow('within the buffer')
  expect(() => native.takeEvents(reactor, bytes, 0, new Int32Array(5))).toThrow('room for one')
  native.release(reactor)
})

const program = `
  const { parentPort, workerData } = require('node:worker_threads')
  const native = require(workerData)
  const buffer = Buffer.alloc(65536)
  const events = new Int32Array(99)
  let calls = 0
  const reactor = native.openReactor(() => {
    native.takeEvents(reactor, buffer, 0, events)
    native.writeParts(reactor, buffer, new Uint32Array([0, 100, 1, 200]), 2)
    native.writeConnection(reactor, 0, Buffer.alloc(16 << 20))
    parentPort.postMessage(++calls)
  })
  parentPort.postMessage(Number(native.listen(reactor, '127.0.0.1', 0, 16).split(' ')[1]))
`

describe('a worker with an open reactor', () => {
  test.each([0, 1, 3])('ends with %d connections', async (count) => {
    const workerData = fileURLToPath(new URL('../../native/index.cjs', import.meta.url))
    const worker = new Worker(program, { eval: true, workerData })
    const [port] = await once(worker, 'message')
    const clients: Socket[] = []
    for (let i = 0; i < count; i++) {
      const client = connect(port, '127.0.0.1')
      client.on('error', () => {})
      clients.push(client)
      await once(worker, 'message')
    }
    const all = Promise.all(clients.map(closed))
    expect(await worker.terminate()).toBe(1)
    await all
  })
})
