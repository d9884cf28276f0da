// The geo commands where a comparison with Redis sees nothing: the work and the memory of a search, and its order for equal
// distances. test/system/server/differential.test.ts compares their replies.
import { expect, test, vi } from 'vitest'
import { Area } from '../../../../server/core/commands/geo/area.ts'
import { nearest } from '../../../../server/core/commands/geo/sphere.ts'
import { Random } from '../../../../server/simulation/random.ts'
import { seedOf } from '../../../support/campaign.ts'
import { callOf } from '../../support/decoding-client.ts'
import { databaseStore, served } from '../../support/served.ts'

const start = async () => callOf((await served({ store: await databaseStore() })).address.port)
const everywhere = ['FROMLONLAT', 10.3, 50.3, 'BYRADIUS', 5_000, 'km']

test('a search examines few members beside those that it returns', async () => {
  const call = await start()
  const members = Array.from({ length: 3_600 }, (_, i) => [10 + (i % 60) / 60, 50 + Math.floor(i / 60) / 60, `m${i}`])
  expect(await call('GEOADD', 'g', ...members.flat())).toBe(members.length)
  const examined = vi.spyOn(Area.prototype, 'distanceTo')
  try {
    for (const order of ['ASC', 'DESC']) {
      const all = (await call('GEOSEARCH', 'g', ...everywhere, order)) as string[]
      expect(all.length).toBe(members.length)
      examined.mockClear()
      expect(await call('GEOSEARCH', 'g', ...everywhere, order, 'COUNT', 9)).toEqual(all.slice(0, 9))
      expect(examined.mock.calls.length).toBeLessThan(600)
    }
    examined.mockClear()
    expect(await call('GEOSEARCH', 'g', ...everywhere, 'COUNT', 9, 'ANY')).toHaveLength(9)
    expect(examined).toHaveBeenCalledTimes(9)
  } finally {
    examined.mockRestore()
  }
})

test('members at one place keep the order of their names, also with COUNT', async () => {
  const call = await start()
  const names = Array.from({ length: 200 }, (_, i) => `m${100 + i}`)
  await call('GEOADD', 'g', ...names.flatMap((name) => [10, 50, name]))
  for (const order of ['ASC', 'DESC'])
    expect(await call('GEOSEARCH', 'g', ...everywhere, order, 'COUNT', 20)).toEqual(names.slice(0, 20))
})

test('a long result is sent in pieces, and may replace its source', async () => {
  const call = await start()
  const names = Array.from({ length: 300 }, (_, i) => `${100 + i}`.padEnd(4_000))
  await call('GEOADD', 'g', ...names.flatMap((name) => [10, 50, name]), 170, 0, 'far')
  const replies = [call('GEOSEARCH', 'g', ...everywhere), call('GEOSEARCH', 'g', ...everywhere, 'ASC')]
  for (const reply of await Promise.all(replies)) expect(String(reply) === String(names)).toBe(true)
  expect([await call('GEOSEARCHSTORE', 'g', 'g', ...everywhere), await call('ZCARD', 'g')]).toEqual([300, 300])
})

test('GEOADD with a wrong last position changes nothing', async () => {
  const call = await start()
  expect(await call('GEOADD', 'g', 1, 1, 'a', 1, 86, 'b')).toBe(
    '-ERR invalid longitude,latitude pair 1.000000,86.000000'
  )
  expect(await call('EXISTS', 'g')).toBe(0)
})

test('the functions for stored distances return the nearest double', () => {
  // `Math` misses each of these by one bit.
  expect(nearest.sin(0.17055764631527381)).toBe(0.16973193044690071)
  expect(nearest.cos(0.8919684273598684)).toBe(0.6278811988801124)
  expect(nearest.asin(0.41302668327207614)).toBe(0.4257749675051986)
  expect([nearest.sin(0), nearest.cos(0), nearest.asin(0), nearest.asin(1)]).toEqual([0, 1, 0, Math.PI / 2])
})

test('they agree with series in integers of 200 bits', () => {
  const fixedOf = (number: number): bigint => BigInt(number * 2 ** 200)
  const numberOf = (fixed: bigint): number => Number(fixed) / 2 ** 200
  const series = (angle: number, firstPower: number): bigint => {
    let sum = 0n
    for (let term = fixedOf(angle ** firstPower), power = firstPower; term !== 0n; power += 2) {
      sum += term
      term = ((term * fixedOf(angle) ** 2n) >> 400n) / BigInt(-(power + 1) * (power + 2))
    }
    return sum
  }
  const random = new Random(seedOf('nearest doubles'))
  for (let i = 0; i < 500; i++) {
    const sine = random.next() / 2 ** 32 / 10 ** (i % 2 === 0 ? 0 : random.below(12))
    const [angle, rough] = [Math.PI * sine * (i % 3 === 0 ? -1 : 1), Math.asin(sine)]
    expect([nearest.sin(angle), nearest.cos(angle / 2), nearest.asin(sine)]).toEqual([
      numberOf(series(angle, 1)),
      numberOf(series(angle / 2, 0)),
      rough + numberOf(fixedOf(sine) - series(rough, 1)) / Math.cos(rough)
    ])
  }
})
