// The bytecode that a short process leaves in the package, and when later ones use or replace it.
import { existsSync, mkdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { copyLibrary } from '../../support/fresh-copy.ts'
import { root, runNode } from '../../support/varve.ts'

const closed = 'The database is closed.'

function installed() {
  const directory = scratch()
  copyLibrary(directory)
  const addon = JSON.stringify(join(root, 'native/index.cjs'))
  writeFileSync(join(directory, 'native/index.cjs'), `module.exports = require(${addon})`)
  const bytecode = join(directory, 'dist/bundles/database.bytecode')
  /** Uses a database in a new process, and returns whether that has written the bytecode. */
  async function writes({ first = '', flags = [] as string[], message = closed } = {}): Promise<boolean> {
    const program = `process.uptime = () => 0
      process.env.NODE_V8_COVERAGE = process.env.NODE_DISABLE_COMPILE_CACHE = ''
      ${first}
      require('./dist/lib/index.cjs').open(__dirname + '/data').then(async (db) => {
        await db.hash('h').set('field', 'value')
        await db.close()
        await db.get('a').catch((error) => console.log(error.message))
        globalThis.gc?.()
      })`
    writeFileSync(join(directory, 'program.cjs'), program)
    if (existsSync(bytecode)) utimesSync(bytecode, 0, 0)
    const { stdout, stderr } = await runNode([...flags, join(directory, 'program.cjs')])
    expect({ stdout, stderr }).toEqual({ stdout: `${message}\n`, stderr: '' })
    return existsSync(bytecode) && statSync(bytecode).mtimeMs > 0
  }
  return { bundle: join(directory, 'dist/bundles/database.cjs'), bytecode, writes }
}

test('bytecode is written by two processes, and again for other flags', async () => {
  const { bytecode, writes } = installed()
  expect(await writes()).toBe(true)
  const firstBytes = statSync(bytecode).size
  expect([await writes(), await writes()]).toEqual([true, false])
  expect(statSync(bytecode).size).toBeGreaterThan(firstBytes)
  // With these, V8 discards all bytecode before the process ends.
  const flags = ['--expose-gc', '--stress-flush-code']
  expect([await writes({ flags }), await writes({ flags }), await writes({ flags })]).toEqual([true, true, false])
})

test('damaged bytecode is replaced', async () => {
  const { bytecode, writes } = installed()
  await writes()
  await writes()
  const bytes = readFileSync(bytecode)
  for (const damaged of [Buffer.alloc(0), bytes.subarray(0, 4096), Buffer.from(bytes).fill(0xff, 4096, 8192)]) {
    writeFileSync(bytecode, damaged)
    expect(await writes()).toBe(true)
  }
})

test('a patch of the bundle takes effect, even if its length stays the same', async () => {
  const { bundle, writes } = installed()
  await writes()
  await writes()
  const message = closed.toUpperCase()
  writeFileSync(bundle, readFileSync(bundle, 'utf8').replaceAll(closed, message))
  expect(await writes({ message })).toBe(true)
})

test('nothing is written by a long process, if the cache is turned off, or if the file cannot be replaced', async () => {
  const { bytecode, writes } = installed()
  expect(await writes({ first: "process.on('exit', () => { process.uptime = () => 60 })" })).toBe(false)
  expect(await writes({ first: "process.env.NODE_DISABLE_COMPILE_CACHE = '1'" })).toBe(false)
  mkdirSync(bytecode)
  expect(await writes()).toBe(false)
})
