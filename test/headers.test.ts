// Tests how the builds find the headers of Node.js and libuv, in installations of several layouts.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch } from './support/directory.ts'

const script = join(import.meta.dirname, '../native/headers.cjs')

/** Creates files whose content is their path. */
function filesIn(base: string, paths: readonly string[]): void {
  for (const path of paths) {
    mkdirSync(dirname(join(base, path)), { recursive: true })
    writeFileSync(join(base, path), path)
  }
}

const copy = (target: string, installation: string) =>
  spawnSync(process.execPath, [script, target, installation], { encoding: 'utf8' })

test.each([
  ['nodejs.org and nvm', 'my node/include/node', 'my node/include/node'],
  ['conda-forge', 'my node/include/node', 'my node/include'],
  ['Homebrew', 'my node/include/node', 'my libuv/include'],
  ['a source tree', 'my node/src', 'my node/deps/uv/include']
])('the headers of %s are copied, and no others', (_, node, libuv) => {
  const base = scratch()
  const config = 'my node/include/node/config.gypi'
  filesIn(base, [config, `${node}/node_api.h`, `${libuv}/uv.h`, `${libuv}/uv/unix.h`, `${libuv}/zstd.h`])
  const shared = ['my zlib/include', 'my libuv/include'].map((path) => `"${join(base, path)}"`)
  writeFileSync(join(base, config), `{ "target_defaults": { "include_dirs": [\n${shared.join(',\n')}\n] } }`)
  const target = join(base, 'copy')
  expect(copy(target, join(base, 'my node'))).toMatchObject({ status: 0, stdout: `${target}\n` })
  expect(readdirSync(target).sort()).toEqual(['node_api.h', 'uv', 'uv.h'])
  expect(readFileSync(join(target, 'uv/unix.h'), 'utf8')).toBe(`${libuv}/uv/unix.h`)
})

test('a second copy writes only the headers that have changed', () => {
  const [installation, target] = [scratch(), scratch()]
  filesIn(installation, ['include/node/node_api.h', 'include/node/uv.h', 'include/node/uv/unix.h'])
  copy(target, installation)
  utimesSync(join(target, 'node_api.h'), 1, 1)
  writeFileSync(join(installation, 'include/node/uv.h'), 'newer')
  copy(target, installation)
  expect(statSync(join(target, 'node_api.h')).mtimeMs).toBe(1000)
  expect(readFileSync(join(target, 'uv.h'), 'utf8')).toBe('newer')
})

test('an installation without headers is named in the error', () => {
  const installation = scratch()
  const { status, stderr } = copy(scratch(), installation)
  expect(status).toBe(1)
  expect(stderr).toContain(`was not found for ${installation}.`)
})
