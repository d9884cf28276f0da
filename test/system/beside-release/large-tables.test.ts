// Tables whose indexes have many parts pass between this version and the last release, in both directions.
import { expect, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { withTinyCache } from '../../lib/support/databases.ts'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'

const [count, cacheBytes] = [4000, 128 << 10]
const keyOf = (i: number): string => `${(i * 7919) % 10007}`.padEnd(120, 'k')
const valueAt = (i: number): string => `${i}`.padEnd(i % 2 === 0 ? 5000 : 3000, 'v')

test('tables of and for the last release', async () => {
  const { library } = await built(lastRelease.version)
  const path = scratch()
  const inRelease = async (body: string): Promise<void> => {
    const program = `const { open, verify } = await import(${JSON.stringify(library)})
      const [path, keyOf, valueAt] = [${JSON.stringify(path)}, ${keyOf}, ${valueAt}]
      const db = await open(path)
      ${body}
      await db.close()
      if (!(await verify(path)).ok) throw new Error('verify has found damage.')`
    expect(await runNode(['--input-type=module', '-e', program])).toMatchObject({ code: 0, stderr: '' })
  }
  await inRelease(`for (let i = 0; i < ${count}; i++) void db.put(keyOf(i), valueAt(i))
    await db.flush()`)
  expect((await verify(path)).ok).toBe(true)
  {
    await using db = await open(path, withTinyCache({}, cacheBytes))
    for (let i = 0; i < count; i += 7) expect(await db.get(keyOf(i))).toBe(valueAt(i))
    expect(db.stats().memory.cacheBytes).toBeLessThanOrEqual(cacheBytes)
    for (let i = count / 2; i < count * 2; i++) void db.put(keyOf(i), valueAt(i))
    await db.compact()
  }
  await inRelease(`for (let i = 0; i < ${count * 2}; i++) {
    if ((await db.get(keyOf(i))) !== valueAt(i)) throw new Error('A value is wrong.')
  }`)
})
