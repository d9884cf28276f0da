// Values in MessagePack, which the package msgpackr encodes.
import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { copyLibrary } from '../../support/fresh-copy.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { root } from '../../support/varve.ts'
import { failureOf } from '../support/databases.ts'

describe('msgpack', () => {
  test('stores every MessagePack type in a form that other implementations read', async () => {
    await using db = await open(scratch(), { valueEncoding: 'msgpack' })
    const value = {
      text: 'é',
      n: -1.5,
      big: 2n ** 60n,
      at: new Date(1.7e12),
      bytes: Buffer.of(1, 2),
      list: [null, true, {}]
    }
    await db.put('a', value)
    const got = (await db.get('a')) as typeof value
    expect(got).toEqual(value)
    expect(got.bytes.buffer.byteLength === 8192 && got.bytes.byteOffset > 0).toBe(false)
    await db.put('b', [1, 'x', { a: null, b: undefined }])
    expect(await db.get('b', { valueEncoding: 'buffer' })).toEqual(Buffer.from('9301a178de0001a161c0', 'hex'))
    await db.flush()
    expect(await db.getMany(['a', 'b'])).toEqual([value, [1, 'x', { a: null }]])
    expect(await db.values().all()).toEqual([value, [1, 'x', { a: null }]])
  })

  test('refuses values that MessagePack cannot hold, and bytes that are not MessagePack', async () => {
    await using db = await open(scratch(), { valueEncoding: 'msgpack' })
    for (const none of [undefined, () => 1, Symbol('s')])
      expect((await failureOf(() => db.put('c', none))).message).toContain("'msgpack' cannot keep")
    await db.put('c', '{"a":1}', { valueEncoding: 'utf8' })
    expect((await failureOf(() => db.get('c'))).code).toBe('VARVE_ENCODING_MISMATCH')
  })

  test('random bytes either decode or are refused', async () => {
    await using db = await open(scratch(), { valueEncoding: 'buffer' })
    const { below } = drawsOf(randomOf(seedOf('msgpack bytes')))
    let refused = 0
    for (let left = campaign('msgpack bytes', { short: 500, long: 2000 }); left > 0; left--) {
      void db.put('k', Buffer.from(Array.from({ length: below(30) }, () => below(256))))
      try {
        db.getSync('k', { valueEncoding: 'msgpack' })
      } catch (error) {
        expect(error).toMatchObject({ code: 'VARVE_ENCODING_MISMATCH' })
        refused++
      }
    }
    expect(refused).toBeGreaterThan(100)
  })

  test('without msgpackr the error tells what to install, and everything else works', () => {
    const directory = join(scratch(), 'varve')
    copyLibrary(directory)
    mkdirSync(join(directory, 'node_modules'))
    const program = `
      const { open } = await import(${JSON.stringify(pathToFileURL(join(directory, 'dist/lib/index.js')).href)})
      const said = ({ code, message, cause }) => console.log(JSON.stringify({ code, message, cause: cause?.code }))
      await open('./data', { valueEncoding: 'msgpack' }).catch(said)
      const db = await open('./data')
      await db.put('a', 'text')
      await db.get('a', { valueEncoding: 'msgpack' }).catch(said)
      try { db.space('s', { valueEncoding: 'msgpack' }) } catch (error) { said(error) }
      console.log(await db.get('a'))
      await db.close()`
    const env = { ...process.env, VARVE_NATIVE_BINDING: join(root, 'build', 'Release', 'varve.node') }
    const child = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
      cwd: directory,
      encoding: 'utf8',
      env
    })
    expect(child.stderr).toBe('')
    const lines = child.stdout.trim().split('\n')
    expect(lines.pop()).toBe('text')
    expect(lines).toHaveLength(3)
    for (const line of lines) {
      const said = JSON.parse(line)
      expect(said).toMatchObject({ code: 'VARVE_MISSING_PACKAGE', cause: 'MODULE_NOT_FOUND' })
      expect(said.message).toContain('npm install msgpackr')
    }
  })
})
