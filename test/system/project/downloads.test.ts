// What the deployments download: archives with a pinned hash, the base image and packages. The archives here are local files,
// and micromamba is a script.
import { execFileSync, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { expect, test } from 'vitest'
import { nodeVersionMin } from '../../../scripts/support/node-version.mjs'
import { temporaryDirectory } from '../../support/directory.ts'
import { needsShell, skipUnless } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'

const script = join(root, 'scripts', 'support', 'downloads.mjs')

test.runIf(skipUnless(...needsShell))('the makers come first, and a wrong hash or an older version is refused', () => {
  using directory = temporaryDirectory()
  const at = (...names: string[]) => join(directory.path, ...names)
  const archive = (name: string) => {
    mkdirSync(at(name))
    writeFileSync(at(name, 'package.json'), JSON.stringify({ name, version: '1.0.0' }))
    execFileSync('tar', ['-czf', `${name}.tgz`, name], { cwd: directory.path })
    const sha256 = createHash('sha256')
      .update(readFileSync(at(`${name}.tgz`)))
      .digest('hex')
    return { from: `file://${at(`${name}.tgz`)}`, sha256 }
  }
  const makers = archive('original')
  const conda = { from: 'tool=1', pinnedVersion: '1.0.0' }
  const record = { name: 'tool', version: '1.2.3', extracted_package_dir: at('extracted') }
  mkdirSync(at('extracted', 'info', 'licenses'), { recursive: true })
  writeFileSync(at('extracted', 'info', 'licenses', 'COPYING'), 'terms')
  mkdirSync(at('bin'))
  const micromamba = `#!/bin/sh
[ "$1" = create ] || exit 0
mkdir -p "$5/conda-meta"
echo '${JSON.stringify(record)}' >"$5/conda-meta/tool.json"
echo "$6 $7 $8 $9" >"$5/package.json"
`
  writeFileSync(at('bin', 'micromamba'), micromamba, { mode: 0o755 })
  const env = { ...process.env, PATH: at('bin') + delimiter + process.env['PATH'], VARVE_CHECK_CACHE: at('conda') }
  const unpack = (cache: string, ofMakers: object, only = '', more = {}) => {
    const sources = { makers: ofMakers, 'conda-forge': conda }
    const options = JSON.stringify({ sources, cache: at(cache), only, ...more })
    const code = `import { unpack } from ${JSON.stringify(script)}; console.log(unpack('tool', ${options}).directory)`
    const { status, stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', code], {
      encoding: 'utf8',
      env
    })
    if (status !== 0) return `failed: ${stderr}`
    return readFileSync(join(stdout.trim().split('\n').at(-1) ?? '', 'package.json'), 'utf8') + stderr
  }
  const absent = { ...makers, from: `file://${at('absent.tgz')}` }
  const ofConda = /^--override-channels --channel conda-forge tool=1\n.*conda-forge's build of version 1\.2\.3/s
  expect(unpack('a', makers)).toMatch(/^{"name":"original"/)
  expect(unpack('b', absent)).toMatch(ofConda)
  expect(readFileSync(at('conda', 'tool-1.0.0', 'LICENSE', 'tool', 'COPYING'), 'utf8')).toBe('terms')
  expect(unpack('a', makers, 'conda-forge')).toMatch(ofConda)
  expect(unpack('a', makers, 'npm')).toMatch(/^failed: .*comes from makers or conda-forge/s)
  expect(unpack('b', absent, 'makers')).toMatch(/^failed: .*tool cannot be downloaded/s)
  expect(unpack('c', { ...makers, from: archive('other').from })).toMatch(/^failed: .*has the SHA-256 \w{64}/s)
  expect(readdirSync(at('c'))).toEqual([])
  conda.pinnedVersion = '1.10.0'
  expect(unpack('b', absent)).toMatch(/^failed: .*conda-forge has tool 1\.2\.3, which is older than 1\.10\.0/s)
  expect(unpack('b', absent, '', { allowsOlder: true })).toMatch(ofConda)
})

test('the nodes on EC2 have a Node.js that `engines` allows, and the image has it or a later one of its major version', () => {
  const [, version = '', major] = /nodeVersion = '((\d+)\..*)'/.exec(readFileSync(script, 'utf8')) ?? []
  expect(version.localeCompare(nodeVersionMin, 'en', { numeric: true }), version).toBeGreaterThanOrEqual(0)
  const [build = '', ...others] = readFileSync(join(root, 'Dockerfile'), 'utf8').match(/(?<=^FROM )\S+/gm) ?? []
  expect(others).toEqual([build])
  const [, ofImage = ''] = new RegExp(`^node:(${major}\\.\\d+\\.\\d+)-`).exec(build) ?? []
  expect(ofImage.localeCompare(version, 'en', { numeric: true }), build).toBeGreaterThanOrEqual(0)
})

test('no dependency is only a peer of another, because the image and the nodes install without peers', () => {
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as {
    packages: Record<string, { peer?: boolean; dev?: boolean; optional?: boolean; devOptional?: boolean }>
  }
  const peers = Object.entries(packages).filter(([, one]) => one.peer && !one.dev && !one.optional && !one.devOptional)
  expect(peers.map(([path]) => path)).toEqual([])
})

test('the page of the vendored libraries names the packages that the build takes', () => {
  const text = (path: string) => readFileSync(join(root, path), 'utf8')
  const { devDependencies } = JSON.parse(text('package.json'))
  const downloaded = [...text('scripts/setup/vendor.mjs').matchAll(/name: '(.+)',\s+version: '(.+)'/g)]
  expect(text('docs/internals/vendored.md').match(/(?<=`)[\w.-]+@[\d.]+(?=`)/g)).toEqual([
    ...downloaded.map(([, name, version]) => `${name}@${version}`),
    ...['wasmoon-lua5.1', 'uplot'].map((name) => `${name}@${devDependencies[name]}`)
  ])
})
