// Attached and read-only databases read large values while the owner replaces the value files.
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { noise } from '../../support/layouts.ts'

test.each([{ attach: true }, { readOnly: true }])(
  'a reader keeps its snapshot through collections (%j)',
  async (how) => {
    const keys = ['a', 'b', 'c']
    const textOf = (key: string): string => noise(key, 3000).repeat(2)
    await using owner = await open(scratch(), { compression: 'zstd' })
    for (const key of keys) await owner.put(key, textOf(key))
    await owner.flush()
    await using db = await open(owner.path, how)
    using snapshot = db.snapshot()
    await owner.put('a', textOf('new'))
    await owner.del('b')
    await owner.compact()
    expect(owner.stats().background.collections).toBeGreaterThan(0)
    if ('readOnly' in how) await db.refresh()
    expect(await db.values({ snapshot }).all()).toEqual(keys.map(textOf))
    expect(await db.getMany(keys)).toEqual([textOf('new'), undefined, textOf('c')])
  }
)
