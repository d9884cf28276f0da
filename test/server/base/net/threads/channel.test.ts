// Tests the channel between two threads. Both ends are on one thread here, so the test chooses the order of their steps.
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { describe, expect, test } from 'vitest'
import { Channel, channelMemory, payloadBytesMax } from '../../../../../server/base/net/threads/channel.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { atEnd } from '../../../../support/cleanup.ts'
import { randomOf } from '../../../support/random.ts'

type Entry = readonly [kind: number, id: number, value: number, payload: Buffer]

const textOf = ([kind, id, value, payload]: Entry): string => `${kind} ${id} ${value} ${payload.toString('latin1')}`

class End {
  readonly channel: Channel
  readonly sent: Entry[] = []
  readonly received: Entry[] = []
  readonly #port: MessagePort

  constructor(memory: SharedArrayBuffer, port: MessagePort, side: 0 | 1) {
    this.#port = port
    this.channel = new Channel(memory, port, side, () => this.look())
    atEnd(() => port.close())
  }

  put(...entry: Entry): void {
    this.sent.push(entry)
    this.channel.put(...entry)
  }

  look(): void {
    this.channel.take()
    this.channel.dispatch({ record: (...entry) => void this.received.push(entry) })
  }

  /** Delivers one wake-up, as the event loop would. Returns false if there is none. */
  wake(): boolean {
    if (receiveMessageOnPort(this.#port) === undefined) return false
    this.#port.emit('message', 0)
    return true
  }

  hasAllOf({ sent }: End): boolean {
    return sent.map(textOf).join() === this.received.map(textOf).join()
  }
}

function pair(memory = channelMemory()): [End, End] {
  const { port1, port2 } = new MessageChannel()
  return [new End(memory, port1, 0), new End(memory, port2, 1)]
}

function settle(ends: readonly End[]): void {
  for (let isAwake = true; isAwake;) isAwake = ends.filter((end) => end.wake()).length > 0
}

/** Both rings are empty, and their positions are this far from the start. */
function memoryAt(position: number): SharedArrayBuffer {
  const memory = channelMemory()
  const numbers = new Int32Array(memory)
  for (const start of [0, numbers.length / 2]) numbers[start] = numbers[start + 16] = position
  return memory
}

describe('Channel', () => {
  test.each([0, 2 ** 31 - 100_000, 2 ** 32 - 100_000])(
    'in any order of steps, wake-ups alone deliver each record once and in order, from position %d',
    (position) => {
      const random = randomOf(seedOf('channel'))
      const ends = pair(memoryAt(position))
      const bytes = Buffer.from(Array.from({ length: 2 * payloadBytesMax }, () => random.below(256)))
      for (let step = 0; step < 2_000; step++) {
        const end = random.pick(ends)
        const action = random.pick(['put', 'put', 'put', 'put', 'put', 'flush', 'wake', 'look'])
        const length = random.pick([0, 1, 2, 3, random.below(100), random.below(payloadBytesMax), payloadBytesMax])
        const start = random.below(payloadBytesMax)
        if (action === 'flush') end.channel.flush()
        else if (action === 'wake') end.wake()
        else if (action === 'look') end.look()
        else end.put(random.below(256), step, random.below(2 ** 32) | 0, bytes.subarray(start, start + length))
      }
      for (const end of ends) end.channel.flush()
      settle(ends)
      expect([ends[0].hasAllOf(ends[1]), ends[1].hasAllOf(ends[0])]).toEqual([true, true])
    }
  )

  test('what finds the ring full follows when the receiver makes room', () => {
    const [sender, receiver] = pair()
    for (let i = 0; i < 20; i++) sender.put(1, i, 0, Buffer.alloc(payloadBytesMax, i))
    sender.put(2, 0, 0, Buffer.from('would fit'))
    sender.channel.flush()
    expect(sender.channel.isFull).toBe(true)
    settle([sender, receiver])
    expect([sender.channel.isFull, receiver.hasAllOf(sender)]).toEqual([false, true])
  })

  test('bytes of any length are divided into records', () => {
    const [sender, receiver] = pair()
    const bytes = Buffer.alloc(2 * payloadBytesMax + 1, 'abcdefg')
    sender.channel.putBytes(1, 7, bytes)
    sender.channel.flush()
    settle([sender, receiver])
    expect(receiver.received.map(([, id]) => id)).toEqual([7, 7, 7])
    expect(Buffer.concat(receiver.received.map(([, , , payload]) => payload)).equals(bytes)).toBe(true)
  })

  test('a receiver is woken once until it looks', () => {
    const [sender, receiver] = pair()
    for (let i = 0; i < 3; i++) {
      sender.channel.put(1, i, 0)
      sender.channel.flush()
    }
    expect([receiver.wake(), receiver.wake(), receiver.received.length]).toEqual([true, false, 3])
  })

  test('quiet records wake the receiver only before they fill the ring', () => {
    const [sender, receiver] = pair()
    const wakes = Array.from({ length: 3 }, () => {
      sender.channel.putQuietly(1, 0, 0, Buffer.alloc(60_000))
      sender.channel.flush()
      return receiver.wake()
    })
    expect([wakes, receiver.received.length]).toEqual([[false, false, true], 3])
  })
})
