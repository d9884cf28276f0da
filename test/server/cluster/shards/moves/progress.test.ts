// A move ends under lasting conditions, or says why it cannot.
import { describe, expect, test, vi } from 'vitest'
import native from '#native'
import { Throttle } from '../../../../../server/cluster/shards/moves/throttle.ts'
import { randomOf } from '../../../../support/random.mjs'
import { batchOf, type Call, isSecondBatch, Shards } from './support/shards.ts'

/** 700 ms. */
const syncTicks = 28

const put = (key: string, value: string) => ({ type: 'put', key: Buffer.from(key), value: Buffer.from(value) }) as const

/** It starts no server, which would outlive a restart of its member. */
async function filled(options?: Parameters<typeof Shards.start>[0]): Promise<Shards> {
  const shards = await Shards.start(options)
  await shards.store('a').write(Array.from({ length: 20 }, (_, i) => put(`{b}${i}`, 'v')))
  return shards
}

/** A narrow link: each call takes this long, and waits for the one before it. */
function oneAtATime({ members }: Shards, ticks: number): Shards['carry'] {
  let free: Promise<unknown> = Promise.resolve()
  return (call) => {
    if (call.name === 'move.ask') return call.deliver()
    free = free.then(() => members.pass(ticks))
    return free.then(call.deliver)
  }
}

describe('with a round trip of 100 ms', () => {
  async function distant(alter = (call: Call) => call.deliver()) {
    const shards = await Shards.start()
    await shards.store('a').write(Array.from({ length: 800 }, (_, i) => put(`{b}${i}`, 'v')))
    shards.carry = (call) => shards.members.pass(4).then(() => alter(call))
    const { ticks } = shards.members
    const order = await shards.begin()
    await shards.members.until(() => shards.steps.includes('a released'), 60)
    const roundTrips = (shards.members.ticks - ticks) / 4
    expect([(await shards.end(order))?.outcome, (await shards.stored('b')).keys]).toEqual(['done', 800])
    return { roundTrips, calls: shards.calls }
  }

  test('100 batches take far fewer round trips', async () => {
    expect((await distant()).roundTrips).toBeLessThan(40)
  })

  test('batches that are lost, repeated or overtaken leave no gap', async () => {
    const random = randomOf(1)
    let late: Call | undefined
    await distant(async (call) => {
      if (batchOf(call) === undefined) return call.deliver()
      if (random() < 0.2) await late?.deliver()
      if (random() > 0.1) return call.deliver()
      late = call
      throw new Error('The connection is lost.')
    })
  })

  test('a batch is ignored if the target is not where the batch before it has ended', async () => {
    let answer: unknown
    let pieces: number | undefined
    await distant(async (call) => {
      const piece = batchOf(call)
      if (piece?.after?.position === undefined || answer !== undefined) return call.deliver()
      const { position } = piece.after
      pieces = piece.after.pieces
      Object.assign(piece, { after: { pieces, position: { ...position, from: '' } } })
      answer = call.deliver()
      return answer as never
    })
    expect(await answer).toMatchObject({ fields: { pieces } })
  })
})

describe('with 700 ms for each batch of 8 changes', () => {
  /** Writes this many changes every 700 ms until the condition holds, at most 100 times. */
  async function writeUntil(changes: number, isEnough: (shards: Shards) => boolean) {
    const shards = await filled()
    shards.carry = oneAtATime(shards, syncTicks)
    const order = await shards.begin()
    const puts = Array(changes).fill(put('{b}0', 'v'))
    for (let round = 0; round < 100 && !isEnough(shards); round++) {
      await shards.store('a').write(puts).catch(String)
      await shards.members.pass(syncTicks)
    }
    expect(isEnough(shards)).toBe(true)
    return { shards, order }
  }

  test('a move ends while the server itself writes 4 changes in that time', async () => {
    const { shards, order } = await writeUntil(4, ({ steps }) => steps.includes('a fenced'))
    expect((await shards.end(order))?.outcome).toBe('done')
  })

  const setting = (keys: string[]): string => (keys.length === 1 ? `SET ${keys[0]} v` : `MSET ${keys.join(' v ')} v`)

  /**
   * After each reply a client waits for a seventh of a batch's time, and writes its keys again. Returns the first keys of
   * the clients that were slowed down.
   */
  async function moveBeside(
    keysOfClients: readonly string[][],
    commandOf = setting,
    batchTicks = syncTicks
  ): Promise<string[]> {
    const shards = await filled()
    const { members, steps } = shards
    using waits = vi.spyOn(Throttle.prototype, 'wait')
    shards.carry = oneAtATime(shards, batchTicks)
    const clients = await Promise.all(keysOfClients.map(() => shards.connect('a')))
    for (const key of keysOfClients.flat()) if (key.includes('list')) await clients[0]?.(`RPUSH ${key} v`)
    const order = await shards.begin()
    const lastTick = members.ticks + 500 * batchTicks
    const write = async (keys: string[], i: number): Promise<void> => {
      while (!steps.includes('a fenced') && members.ticks < lastTick) {
        await clients[i]?.(commandOf(keys))
        await members.pass(batchTicks / 7)
      }
    }
    await Promise.all(keysOfClients.map(write))
    expect([steps.includes('a fenced'), (await shards.end(order))?.outcome]).toEqual([true, 'done'])
    const delayed = waits.mock.calls.filter((_, i) => waits.mock.results[i]?.value !== undefined)
    return [...new Set(delayed.map(([keys]) => String(keys?.[0])))]
  }

  const keysOf = (tag: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${tag}${i}`)

  test.each([
    [1, 12],
    [12, 1]
  ])('a move ends beside %i clients with %i keys, and slows down no client of other slots', async (clients, keys) => {
    expect(await moveBeside([['{a}'], ...Array(clients).fill(keysOf('{b}', keys))])).toEqual(['{b}0'])
  })

  test('a move ends beside 12 clients although each batch takes three times as long', async () => {
    expect(await moveBeside(Array(12).fill(['{b}0']), setting, 3 * syncTicks)).toEqual(['{b}0'])
  })

  test('a move ends beside clients whose commands may block', async () => {
    const rotating = ([key]: string[]) => `BLMOVE ${key} ${key} LEFT RIGHT 0`
    const lists = keysOf('{b}list', 6).map((key) => [key])
    expect(await moveBeside(lists, rotating)).toHaveLength(6)
  })

  test('a client of other slots is slowed down if the move cannot read past its writes', async () => {
    expect(await moveBeside([keysOf('{a}', 100)])).toEqual(['{a}0'])
  })

  test.each([
    ['after punctual answers', 0],
    ['long after one late answer', 4 * syncTicks]
  ])('a slowed client gets its reply when the target falls silent %s', async (_, lateTicks) => {
    const shards = await filled()
    using waits = vi.spyOn(Throttle.prototype, 'wait')
    const narrow = oneAtATime(shards, syncTicks)
    shards.carry = (call) =>
      isSecondBatch(call) ? shards.members.pass(lateTicks).then(() => narrow(call)) : narrow(call)
    const client = await shards.connect('a')
    await shards.begin()
    const write = () => client(setting(keysOf('{b}', 12)))
    const slowed = () => waits.mock.results.filter(({ value }) => value !== undefined).length
    for (let i = 0; i < 300 && slowed() < 3; i++) await write().then(() => shards.members.pass(4))
    expect(slowed()).toBe(3)
    shards.carry = oneAtATime(shards, 10 * syncTicks)
    // The silence begins during the first write, when the batches in flight have been answered.
    for (const batchTimesMax of [6, 3, 3]) {
      const { ticks } = shards.members
      await write()
      expect(shards.members.ticks - ticks).toBeLessThan(batchTimesMax * syncTicks)
    }
  })

  test('a move that falls behind names both rates, until the writes end', async () => {
    const obstacleOf = (shards: Shards) => shards.moves('a').progress?.obstacle
    const { shards } = await writeUntil(64, (shards) => obstacleOf(shards) !== undefined)
    const [written, read] = (obstacleOf(shards)?.match(/\d+/g) ?? []).map(Number)
    expect(read).toBeGreaterThanOrEqual(9)
    expect(read).toBeLessThanOrEqual(12)
    expect(written).toBeGreaterThan(read as number)
    await shards.members.pass(21 * 40)
    expect([shards.record('a').move?.step, obstacleOf(shards)]).toEqual(['copying', undefined])
  })
})

describe('a move continues at its position although the source has flushed its log', () => {
  async function interrupted(groupSize: number, interrupt: (shards: Shards) => Promise<void>): Promise<void> {
    const shards = await filled({ groupSize, engine: { memtableBytes: 2 ** 16 } })
    const { members, carry } = shards
    let isCut = false
    shards.carry = (call) => {
      isCut ||= isSecondBatch(call)
      return isCut ? Promise.reject(new Error('The target is away.')) : call.deliver()
    }
    const order = await shards.begin()
    await members.until(() => isCut)
    for (let i = 0; i < 10; i++) await shards.store('a').write([put('{b}0', String(i).repeat(20_000))])
    await interrupt(shards)
    for (let i = 0; i < 10; i++) await shards.store('a').write([put('{a}', 'v'.repeat(20_000))])
    for (const node of members.nodes.slice(0, groupSize)) await members.cutLog(node, 0)
    shards.carry = carry
    const ended = await shards.end(order)
    expect(ended?.reason ?? ended?.outcome).toBe('done')
    expect(shards.calls.filter((call) => batchOf(call)?.number === 0)).toHaveLength(1)
    expect(await (await shards.connect('b'))('GETRANGE {b}0 0 0')).toBe('$1 9')
  }

  test('after a change of its leader', () => interrupted(3, (shards) => shards.replaceLeader('a')))

  test('after a restart of both shards', () =>
    interrupted(1, async (shards) => {
      const { members } = shards
      for (const node of members.nodes) {
        await members.down(node)
        await members.up(node)
        shards.restartMoves(node.id)
      }
      await members.until(() => shards.leaderOf('a') > 0 && shards.leaderOf('b') > 0)
    }))
})

test('a move that has filled its target is repeated only when that has more room', async () => {
  const shards = await Shards.start({
    engine: { memtableBytes: 2 ** 16, tableBytes: 2 ** 16, limits: { diskReserveBytes: 2 ** 16 } }
  })
  const random = randomOf(1)
  const noise = () => Buffer.from(Uint8Array.from({ length: 2 ** 15 }, () => 256 * random()))
  for (let i = 0; i < 120; i++) await shards.store('a').write([{ ...put(`{b}${i}`, ''), value: noise() }])
  const { fs, member } = shards.members.node(2)
  const attempt = async (count: number) => {
    const first = shards.calls.length
    const ended = await shards.end(await shards.begin({ id: `planned.${count}` }))
    return [ended?.reason ?? ended?.outcome, shards.calls.slice(first).some(batchOf)]
  }
  native.memoryCapacity(fs, 3 * 2 ** 20)
  member?.checkSpace()
  await shards.members.until(() => (member?.database.stats().disk.freeBytes ?? 2 ** 30) <= 3 * 2 ** 20)
  expect(await attempt(1)).toEqual([expect.stringContaining('are full'), true])
  await member?.flush()
  await shards.store('b').database.compact()
  expect(await shards.store('b').spaceBytes()).toBeGreaterThan(2 * 2 ** 20)
  expect(await attempt(2)).toEqual([expect.stringMatching(/Free at least \d+ MiB/), false])
  native.memoryCapacity(fs, 2 ** 30)
  member?.checkSpace()
  await shards.members.until(() => shards.store('b').database.putRefusal === undefined)
  expect(await attempt(3)).toEqual(['done', true])
})
