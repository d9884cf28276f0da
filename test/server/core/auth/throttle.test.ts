// The limits for failed logins, by address and in total.
import { describe, expect, test } from 'vitest'
import { Throttle } from '../../../../server/core/auth/throttle.ts'

describe('the throttle', () => {
  const limits = { address: { burst: 2, refillMs: 1_000 }, overall: { burst: 1_000, refillMs: 1 }, addressesMax: 3 }

  test('IPv6 addresses of one network have a common limit, and failures expire', () => {
    let nowMs = 0
    const throttle = new Throttle({ nowMs: () => nowMs, ...limits })
    for (const address of ['2001:db8::1', '2001:db8:0:0:9::2']) throttle.count(address)
    expect(throttle.waitOf('2001:db8::3')).toBe(1_000)
    expect(throttle.waitOf('2001:db8:1::1')).toBe(0)
    nowMs = 999
    expect(throttle.waitOf('2001:db8::3')).toBe(1)
    nowMs = 1_000
    expect(throttle.waitOf('2001:db8::3')).toBe(0)
  })

  test('the oldest address is forgotten when there are too many', () => {
    const throttle = new Throttle({ nowMs: () => 0, ...limits })
    for (let i = 0; i < 2; i++) throttle.count('10.0.0.1')
    expect(throttle.waitOf('10.0.0.1')).toBe(1_000)
    for (const address of ['10.0.0.2', '10.0.0.3']) throttle.count(address)
    expect(throttle.waitOf('10.0.0.1')).toBe(1_000)
    throttle.count('10.0.0.4')
    expect(throttle.waitOf('10.0.0.1')).toBe(0)
  })

  test('there is a common limit for all addresses', () => {
    const throttle = new Throttle({ nowMs: () => 0, overall: { burst: 3, refillMs: 1_000 } })
    for (let i = 0; i < 3; i++) throttle.count(`10.0.0.${i}`)
    expect(throttle.waitOfAll()).toBe(1_000)
    throttle.forgive('10.0.0.1')
    expect(throttle.waitOfAll()).toBe(0)
  })
})
