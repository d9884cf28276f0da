// Which keys, ranges, channels and patterns the grants of a user cover.
import { describe, expect, test } from 'vitest'
import {
  accessOf,
  canAccessChannel,
  canAccessKey,
  canAccessPattern,
  canAccessRange,
  fullAccess,
  grantedRanges,
  grantText,
  noAccess,
  parseGrant
} from '../../../../server/core/auth/access.ts'
import type { Range } from '../../../../server/core/store/store.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { randomOf } from '../../support/random.ts'
import { bytes } from './support/records.ts'

const granted = (...texts: string[]) =>
  accessOf(
    'read',
    texts.map((text) => parseGrant(bytes(text))).filter((grant) => grant !== undefined),
    []
  )

describe('grants', () => {
  test('a grant covers a prefix or one whole name', () => {
    const access = granted('app:*', 'one')
    expect(['app:', 'app:x', 'one'].map((key) => canAccessKey(access, bytes(key)))).toEqual([true, true, true])
    expect(['app', 'ap', '', 'one1', 'on', 'b'].map((key) => canAccessKey(access, bytes(key)))).toEqual(
      Array(6).fill(false)
    )
    expect(canAccessKey(fullAccess, bytes(''))).toBe(true)
    expect(canAccessKey(noAccess, bytes(''))).toBe(false)
  })

  test('a pattern is granted if a grant covers its part before the first wildcard', () => {
    const access = accessOf(
      'read',
      [],
      [parseGrant(bytes('news:*')), parseGrant(bytes('one'))].filter((g) => g !== undefined)
    )
    expect(['news:*', 'news:a?', 'news:[ab]', 'one', 'news:x'].map((p) => canAccessPattern(access, bytes(p)))).toEqual(
      Array(5).fill(true)
    )
    expect(['*', 'new*', 'n?ws:x', 'one*', '\\news:*', 'two'].map((p) => canAccessPattern(access, bytes(p)))).toEqual(
      Array(6).fill(false)
    )
    expect(canAccessChannel(access, bytes('news:x'))).toBe(true)
    expect(canAccessChannel(access, bytes('*'))).toBe(false)
  })

  test('ranges are checked against all keys of a small alphabet', () => {
    const random = randomOf(seedOf('grants'))
    const alphabet = ['', '\x00', 'a', '\xfe', '\xff']
    const keys = alphabet.flatMap((a) => alphabet.flatMap((b) => alphabet.map((c) => bytes(a + b + c))))
    const text = () => random.pick(alphabet) + random.pick(alphabet)
    const rounds = campaign('grants', { short: 1_000, long: 20_000 })
    for (let i = 0; i < rounds; i++) {
      const access = granted(...Array.from({ length: random.below(4) }, () => text() + (random.below(2) ? '*' : '')))
      const range = {
        ...(random.below(4) ? { gte: bytes(text()) } : {}),
        ...(random.below(4) ? { lt: bytes(text()) } : {})
      }
      const within = ({ gte, lt }: Range, key: Buffer) =>
        (gte === undefined || Buffer.compare(key, gte) >= 0) && (lt === undefined || Buffer.compare(key, lt) < 0)
      const ranges = grantedRanges(access)
      const shown = `${access.keys.map(grantText).join(' ')} of ${JSON.stringify(range)}`
      // Each key is in exactly one range, because GrantedStore builds its pages from these ranges.
      const countOf = (key: Buffer) => ranges.filter((each) => within(each, key)).length
      const wrong = keys.find((key) => countOf(key) !== (canAccessKey(access, key) ? 1 : 0))
      expect(wrong, shown).toBeUndefined()
      if (canAccessRange(access, range)) {
        const inside = keys.filter((key) => within(range, key))
        expect(
          inside.every((key) => canAccessKey(access, key)),
          shown
        ).toBe(true)
      }
    }
  })
})
