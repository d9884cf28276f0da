// The scripts and the loader around the database, as a user of a clone meets them.
import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { scratch } from './support/directory.ts'

const root = join(import.meta.dirname, '..')
const work = scratch()

function node(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const { LD_PRELOAD: _, ...inherited } = process.env
  return spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8', env: { ...inherited, ...env } })
}

test('setup refuses a step that there is not', () => {
  const { status, stderr } = node(['scripts/setup.mjs', 'adon'])
  expect(status).toBe(2)
  expect(stderr).toContain('there is no step "adon"; the steps are tools, packages, vendor, addon, modules, types')
})

/** The options with which Node.js claims to have that version. */
const posingAs = (version: string) => [
  '--import',
  `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`
]

test.each(['setup', 'prepare', 'deploy', 'docs'])('%s.mjs ends at once on an older Node.js', (name) => {
  expect(node([...posingAs('18.20.0'), `scripts/${name}.mjs`, '--help'])).toMatchObject({
    status: 1,
    stdout: '',
    stderr: expect.stringMatching(/^varve needs Node\.js [\d.]+ or later, but .* is Node\.js 18\.20\.0\. .*\n$/)
  })
})

test('the oldest Node.js of a clone is that of `engines`, to its last number', () => {
  const clone = join(work, 'engines')
  const script = 'scripts/support/node-version.mjs'
  mkdirSync(join(clone, 'scripts', 'support'), { recursive: true })
  copyFileSync(join(root, script), join(clone, script))
  writeFileSync(join(clone, 'package.json'), '{ "engines": { "node": ">=26.15.1" } }')
  const versions = ['24.22.1', '26.9.0', '26.15.0', '26.15.1', '26.100.0', '27.0.0']
  const accepted = versions.filter((version) => node([...posingAs(version), join(clone, script)]).status === 0)
  expect(accepted).toEqual(['26.15.1', '26.100.0', '27.0.0'])
})

test('npm run test:conformance fails where there are no files', () => {
  const { status, stderr } = node(['scripts/conformance.mjs'], { VARVE_RAFT_TESTDATA: work })
  expect(status).toBe(1)
  expect(stderr).toContain(`There are no conformance files in ${work}`)
})

test('an npm that a script starts does not inherit the variable of allow-scripts, which it would refuse', () => {
  const script = `
    import { run } from './scripts/support/project.mjs'
    run(process.execPath, ['-p', 'process.env.npm_config_allow_scripts + " " + process.env.npm_config_fund'])`
  const env = { npm_config_allow_scripts: 'esbuild', npm_config_fund: 'false' }
  expect(node(['--input-type=module', '-e', script], env).stdout.trim()).toBe('undefined false')
})

// An install from git also installs the development packages, and an older npm runs their scripts despite `allowScripts`.
// So a package may enter that list only if its script downloads nothing. `overrides` replaces sqlite3, whose script
// does, with a package of headers: @keyv/test-suite depends on it, but never loads it.
test('package.json denies the install script of each package that has one', () => {
  const json = (path: string) => JSON.parse(readFileSync(join(root, path), 'utf8'))
  const scripted = Object.entries<{ hasInstallScript?: true }>(json('package-lock.json').packages)
    .filter(([path, { hasInstallScript }]) => path !== '' && hasInstallScript)
    .map(([path]) => [path.split('node_modules/').at(-1), false])
  expect(json('package.json').allowScripts).toEqual(Object.fromEntries(scripted))
})

describe('the loader', () => {
  const load = `try { require('./native/index.cjs').about() } catch (e) { console.log(e.code + '\\n' + e.message) }`

  test('loads no other binding than the one VARVE_NATIVE_BINDING names', () => {
    const { stdout } = node(['-e', load], { VARVE_NATIVE_BINDING: 'nowhere.node' })
    expect(stdout).toContain('VARVE_NATIVE_UNAVAILABLE')
    expect(stdout).toContain('- VARVE_NATIVE_BINDING=nowhere.node: Cannot find module')
    expect(stdout).not.toContain('prebuild')
  })

  test('is a help page where there is neither a build nor a prebuild', () => {
    const installed = join(work, 'varve', 'native')
    mkdirSync(installed, { recursive: true })
    copyFileSync(join(root, 'native', 'index.cjs'), join(installed, 'index.cjs'))
    const program = load.replace(`'./native/index.cjs'`, JSON.stringify(join(installed, 'index.cjs')))
    const { stdout } = node(['-e', program], { VARVE_NATIVE_BINDING: '' })
    expect(stdout).toContain(`on ${process.platform}-${process.arch}`)
    expect(stdout).toContain(`Node.js ${process.versions.node}`)
    expect(stdout).toContain(`node "${join(installed, 'build.cjs')}"`)
  })
})

describe('a skip', () => {
  const suite = `
    import { test } from 'vitest'
    import { skipUnless } from ${JSON.stringify(join(root, 'test/support/skip.ts').replaceAll('\\', '/'))}
    test.runIf(skipUnless('a moon', false, 'needs a moon'))('howls', () => {})
    test('stays', () => {})`

  test('is reported by name and counted', () => {
    const report = join(work, 'skips.jsonl')
    const summary = join(work, 'summary.json')
    symlinkSync(join(root, 'node_modules'), join(work, 'node_modules'), 'junction')
    writeFileSync(join(work, 'a.test.mjs'), suite)
    const reporter = join(root, 'test/support/reporter.ts')
    const args = ['run', '--root', work, '--reporter', reporter]
    const { status, stderr } = node(['node_modules/vitest/vitest.mjs', ...args], {
      VARVE_SKIP_REPORT: report,
      VARVE_TEST_SUMMARY: summary
    })
    expect({ status, stderr }).toMatchObject({ status: 0 })
    expect(JSON.parse(readFileSync(report, 'utf8'))).toEqual({ name: 'a moon', reason: 'needs a moon' })
    expect(JSON.parse(readFileSync(summary, 'utf8'))).toMatchObject({ passed: 1, failed: 0, skipped: 1, failures: [] })
  })
})
