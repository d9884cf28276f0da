// After `close`, async_hooks shows nothing that seems to keep the process alive. Jest's --detectOpenHandles judges so:
// a resource counts until it is destroyed, unless its `hasRef` returns false.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { root, runNode } from '../../support/varve.ts'

const program = (base: string): string => `
  import { createHook } from 'node:async_hooks'
  // The standard streams are created at their first use, and stay.
  void [process.stdin, process.stdout, process.stderr]
  const resources = new Map()
  const init = (id, type, _, resource) => type === 'PROMISE' || resources.set(id, { type, ref: new WeakRef(resource) })
  const hook = createHook({ init, destroy: (id) => resources.delete(id) }).enable()
  const isHeld = ({ type, ref }) => type !== 'Immediate' && ref.deref() !== undefined && ref.deref().hasRef?.() !== false
  const held = () => [...resources.values()].filter(isHeld).map(({ type }) => type)
  const { open } = await import(${JSON.stringify(pathToFileURL(join(root, 'dist', 'lib', 'index.js')))})
  const base = ${JSON.stringify(base)}
  const archive = { url: ${JSON.stringify(pathToFileURL(join(base, 'archive')))} }
  const logging = { logExpiries: true, historyBytes: 1 << 20 }
  const pairs = [[{ ...logging, archive }, { attach: true }], [{ shared: true }, { shared: true }]]
  let whileWaiting
  for (const [i, options] of pairs.entries()) {
    const owner = await open(base + '/' + i, options[0])
    const db = await open(owner.path, options[1])
    await db.hash('h').set('a', '1', { ttl: 60_000 })
    await db.space('cache', { maxBytes: 1 << 24 }).put('a', '1', { ttl: 60_000 })
    const reader = await open(owner.path, { readOnly: true })
    const calls = [db, reader].map((one) => one.changes({ prefix: 'none', follow: true }).next())
    const ended = Promise.allSettled([...calls, db.list('jobs').shift({ waitMs: 60_000 })])
    await db.put('a', '1')
    whileWaiting ??= held().includes('varve.timer')
    for (const one of [reader, db, owner]) await one.close()
    await ended
  }
  process.once('beforeExit', async () => {
    for (let turns = 0; turns < 4; turns++) await new Promise(setImmediate).then(() => gc())
    const left = held()
    hook.disable()
    console.log(JSON.stringify({ whileWaiting, left }))
  })`

test('no resource is left after close, and a wait shows as one before', async () => {
  const { stdout, stderr } = await runNode(['--expose-gc', '--input-type=module', '-e', program(scratch())])
  expect([stderr, JSON.parse(stdout)]).toEqual(['', { whileWaiting: true, left: [] }])
})
