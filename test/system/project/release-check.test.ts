// The release check leaves out no test, fails for what it has not checked, and resumes.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { parse } from 'yaml'
import { runSideBySide, verdictOf } from '../../../scripts/long/release/check.mjs'
import { Fingerprints } from '../../../scripts/long/release/fingerprints.ts'
import { planOfRelease, type Step } from '../../../scripts/long/release/plan.mjs'
import { Results } from '../../../scripts/long/release/results.mjs'
import { type Result, runStep } from '../../../scripts/long/release/step.mjs'
import { scratch } from '../../support/directory.ts'
import { testFiles, tiers } from '../../tiers.mjs'
import { npmScripts, textOf } from './support/shell.ts'

const stepOf = (name: string, isAlone = false): Step => ({ name, args: [], isAlone })

test('its plan has each file that CI leaves out, and the tagged tests of the others', () => {
  const steps = planOfRelease()
  const names = (tagged: string) => steps.filter((step) => step.tagged === tagged).map(({ name }) => name)
  expect(new Set([...Object.values(tiers).flat(), ...names('too').filter((name) => name.startsWith('test/'))])).toEqual(
    new Set(testFiles)
  )
  expect(names('only')).toContain('test/system/released/programs.test.ts')
  expect(new Set(steps.map(({ name }) => name)).size).toBe(steps.length)
})

test('publishing depends on it', () => {
  const { jobs } = parse(textOf('.github/workflows/release.yml'))
  expect(JSON.stringify(jobs.publish.needs.map((name: string) => jobs[name]))).toContain('test:long -- --release')
  expect(npmScripts['prepublishOnly']).toBe('node scripts/prepublish.mjs')
  expect(textOf('scripts/prepublish.mjs')).toContain("'scripts/long.mjs', '--release', '--status'")
})

describe('a step', () => {
  const writes = (variable: string, content: object) =>
    `fs.writeFileSync(process.env.${variable}, '${JSON.stringify(content)}');`
  const counts = (passed: number, skipped = 0) => writes('VARVE_TEST_SUMMARY', { passed, failed: 0, skipped })
  const skips = (name: string) => writes('VARVE_SKIP_REPORT', { name, reason: 'a reason' })
  const run = (program: string, more = {}) => runStep({ ...stepOf('a'), args: ['-e', program], ...more }, scratch())

  test.each([
    ['passed tests', counts(1)],
    ['a skip that is listed', counts(0, 1) + skips('Jedis')]
  ])('passes with %s', async (_, program) => {
    expect(await run(program)).toMatchObject({ faults: [], omissions: [] })
  })

  test.each([
    ['exit code 1', `${counts(1)}process.exit(1)`],
    ['SIGKILL', 'process.kill(process.pid, 9)']
  ])('fails: %s', async (fault, program) => {
    expect((await run(program)).faults).toEqual([expect.stringContaining(fault)])
  })

  test.each([
    ['lacks something', 'process.exit(77)'],
    ['ran no test', counts(0)],
    ['without skipUnless', counts(1, 1)],
    ['skipped "power cuts"', counts(1, 1) + skips('power cuts')]
  ])('is incomplete: %s', async (omission, program) => {
    expect(await run(program)).toMatchObject({ faults: [], omissions: [expect.stringContaining(omission)] })
  })

  test('may have a long name', async () => {
    expect(await run(counts(1), { name: 'a'.repeat(300) })).toMatchObject({ faults: [] })
  })

  test('does not get the seed of its caller, and its output and remarks are kept', async () => {
    vi.stubEnv('VARVE_SEED', '7')
    const program = `console.log(process.env.VARVE_SEED); ${writes('VARVE_TEST_SUMMARY', { remarks: ['slow'] })}`
    const { log, remarks, omissions } = await run(program).finally(() => vi.unstubAllEnvs())
    expect([readFileSync(log, 'utf8'), remarks, omissions]).toEqual(['undefined\n', ['slow'], []])
  })
})

test('steps run side by side, except for those that run alone', async () => {
  const running = new Set<string>()
  const seen: string[] = []
  const steps = [...'abcDef'].map((name) => stepOf(name, name === 'D'))
  await runSideBySide(steps, 2, async ({ name }) => {
    seen.push([...running.add(name)].join(''))
    await nextTurn()
    running.delete(name)
  })
  expect([seen, running.size]).toEqual([['a', 'ab', 'bc', 'D', 'e', 'ef'], 0])
})

describe('a check', () => {
  const [a, b] = [stepOf('a'), stepOf('b')]
  const resultOf = ({ name }: Step, more = {}): Result => {
    const nothing = { skips: [], faults: [], omissions: [], remarks: [], times: {} }
    return { name, startedMs: 0, seconds: 60, log: '', ...nothing, ...more }
  }

  /** One call of the command, which adds these results. */
  function call(directory: string, added: [Step, object?][], ofB = 'b1') {
    const results = new Results(directory, new Map([a, b].map((step) => [step, step === b ? ofB : 'a1'])))
    for (const [step, more] of added) results.add(step, resultOf(step, more))
    return verdictOf([a, b], results)
  }

  test('resumes, and keeps each result until the fingerprint of its step changes', () => {
    const directory = scratch()
    expect(call(directory, [[a]])).toMatchObject({ missing: ['b'], hasPassed: false })
    expect(call(directory, [[b]])).toMatchObject({ missing: [], hasPassed: true })
    expect(call(directory, [], 'b2')).toMatchObject({ missing: ['b'], hasPassed: false })
  })

  test.each([
    ['first', [{ faults: ['It failed.'] }, {}]],
    ['second', [{}, { faults: ['It failed.'] }]]
  ])('fails if the %s of two runs of a step has failed, until the step changes', (_, runs) => {
    const directory = scratch()
    for (const more of runs) call(directory, [[a], [b, more]])
    expect(call(directory, [])).toMatchObject({ missing: [], failed: [{ name: 'b' }], hasPassed: false })
    expect(call(directory, [[b]], 'b2')).toMatchObject({ failed: [], hasPassed: true })
  })

  test('repeats a step that the machine could not run', () => {
    const directory = scratch()
    const first = call(directory, [[a], [b, { omissions: ['It needs Docker.'] }]])
    expect(first).toMatchObject({ missing: ['b'], incomplete: [{ name: 'b' }], hasPassed: false })
    expect(call(directory, [[b]])).toMatchObject({ incomplete: [], hasPassed: true })
  })

  test.each([
    [4, 7],
    [100, 8]
  ])('counts only the time in which a step ran, if the second begins at minute %i', (minute, minutes) => {
    const second = { startedMs: minute * 60_000, seconds: 180 }
    expect(
      call(scratch(), [
        [a, { seconds: 300 }],
        [b, second]
      ]).minutes
    ).toBe(minutes)
  })
})

describe('a fingerprint', () => {
  const files = {
    '.gitignore': 'dist/\nbuild/\n',
    'build/Release/varve.node': 'addon',
    'dist/bundles/base.cjs': "exports.hash = '0123456789abcdef';\nconst limit = 1;\n",
    'dist/bundles/base.cjs.map': '{}',
    'dist/bundles/loader.cjs': "const hashes = {\n  'base': '0123456789abcdef'\n}\n",
    'dist/lib/index.d.ts': '/** Opens. */\nexport declare const open: 1\n',
    'docs/a.md': '# A',
    'examples/a.mjs': 'console.log(1) // 1',
    'lib/index.ts': 'export const open = 1',
    'test/a.test.ts': "// Tests a.\nimport { a } from './support/a.ts'\nrun(join(here, 'child.ts'), a)\n",
    'test/b.test.ts': "readdirSync('docs'); patch('lib/index.ts')",
    'test/fixtures/data.txt': 'data',
    'test/support/a.ts': "export { a } from './deep.ts'",
    'test/support/child.ts': 'exit(1)',
    'test/support/deep.ts': 'export const a = 1 // One.\n',
    'test/support/setup.ts': 'check(1)',
    'vitest.config.ts': "setUp('test/support/setup.ts')"
  }
  const root = scratch()
  const fingerprints = () => {
    const all = new Fingerprints(root)
    return ['a', 'b'].map((name) => all.of({ ...stepOf(name), args: [`test/${name}.test.ts`] }))
  }
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  for (const [path, text] of Object.entries(files)) write(path, text)
  execFileSync('git', ['init', '--quiet'], { cwd: root })

  test.each<[keyof typeof files, string, string, string]>([
    ['test/a.test.ts', '// Tests a.', '/* Tests\n  all of a. */\n// And more.', ''],
    ['test/support/deep.ts', ' // One.', '', ''],
    ['lib/index.ts', 'export', '// Opens.\nexport', ''],
    ['dist/bundles/base.cjs', '0123', '3210', ''],
    ['dist/bundles/loader.cjs', '0123', '3210', ''],
    ['dist/bundles/base.cjs.map', '{}', '[]', ''],
    ['dist/lib/index.d.ts', 'Opens', 'Opens a database', ''],
    ['test/a.test.ts', 'run', 'start', 'a'],
    ['test/support/deep.ts', '1', '2', 'a'],
    ['test/support/child.ts', '1', '2', 'a'],
    ['docs/a.md', 'A', 'B', 'b'],
    ['lib/index.ts', 'open', 'open: number', 'b'],
    ['examples/a.mjs', '// 1', '// 2', 'ab'],
    ['test/support/setup.ts', '1', '2', 'ab'],
    ['dist/bundles/base.cjs', 'limit = 1', 'limit = 2', 'ab'],
    ['dist/lib/index.d.ts', '1', '2', 'ab'],
    ['build/Release/varve.node', 'addon', 'other', 'ab'],
    ['test/fixtures/data.txt', 'data', 'other', 'ab']
  ])('after a change of %s from %j to %j, is new for the steps %j', (path, from, to, names) => {
    const before = fingerprints()
    write(path, files[path].replace(from, to))
    const changed = fingerprints().flatMap((one, at) => (one === before[at] ? [] : 'ab'[at]))
    write(path, files[path])
    expect(changed.join('')).toBe(names)
  })
})
