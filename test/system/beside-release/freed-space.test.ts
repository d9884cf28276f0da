// The last release and this checkout take turns with a directory in which tables are dropped, rewritten and cut.
import { expect, test } from 'vitest'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'

const libraries = [
  (await built(lastRelease.version)).library,
  new URL('../../../dist/lib/index.js', import.meta.url).href
]

/** Repeats the earlier turns in a Map, writes one more, and prints what differs and how many merges have freed garbage. */
const script = `const { library, path, turn } = JSON.parse(process.argv[1])
  const { open, verify } = await import(library)
  let freeing = 0
  const compaction = ({ reason }) => (freeing += reason === 'tombstones' || reason === 'garbage')
  const sizes = { memtableBytes: 64 << 10, tableBytes: 64 << 10, largeValueBytes: 2000 }
  const db = await open(path, { ...sizes, compression: 'none', events: { compaction } })
  const [model, perTurn, keyOf] = [new Map(), 6000, (i) => 'key' + (1e6 + i)]
  const differences = async () => {
    const stored = new Map(await db.iterator().all())
    const keys = [...new Set([...stored.keys(), ...model.keys()])]
    const got = await db.getMany(keys)
    return keys.filter((key, at) => stored.get(key) !== model.get(key) || got[at] !== model.get(key)).length
  }
  let wrong = 0
  for (let i = 0; i < (turn + 1) * perTurn; i++) {
    if (i === turn * perTurn) wrong += await differences()
    const target = i >= turn * perTurn ? db : undefined
    const [key, value] = [keyOf(i), String(i).padEnd(i % 50 === 0 ? 3000 : 500)]
    model.set(key, value)
    await target?.put(key, value)
    if (i % 3 === 0) {
      model.delete(keyOf(i - 1500))
      await target?.del(keyOf(i - 1500))
    }
    if (i % 1000 === 999) {
      for (const old of model.keys()) if (old < keyOf(i - 4000)) model.delete(old)
      await target?.deleteRange({ lt: keyOf(i - 4000) })
      await target?.drain()
    }
  }
  wrong += await differences()
  await db.close()
  console.log(JSON.stringify({ wrong, ok: (await verify(path)).ok, freeing }))`

test('each reads, verifies and continues what the other has left', async () => {
  const path = scratch()
  for (let turn = 0; turn < 6; turn++) {
    const given = JSON.stringify({ library: libraries[turn % 2], path, turn })
    const { stdout, stderr } = await runNode(['--input-type=module', '-e', script, given])
    expect(stderr).toBe('')
    const { freeing, ...found } = JSON.parse(stdout)
    expect(found).toEqual({ wrong: 0, ok: true })
    if (turn % 2 === 1) expect(freeing).toBeGreaterThan(0)
  }
})
