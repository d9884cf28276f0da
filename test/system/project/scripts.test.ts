// Every script of package.json and every program in scripts/ starts. Each has `--help`, which loads all its modules;
// those that are cheap, or refuse at once, also do their work.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { absent, hasTestdata } from '../../server/cluster/conformance/testdata.mjs'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { referencesOf } from '../../support/specifiers.ts'
import { root, runNode } from '../../support/varve.ts'
import { npmRun, npmScripts, pathsUnder, sh, textOf } from './support/shell.ts'

const programIn = (line: string): string => [...line.matchAll(/[\w./-]+\.(?:m?js|ts|sh)\b/g)].at(-1)?.[0] ?? ''

async function expectHelp(line: string): Promise<void> {
  const program = programIn(line)
  // A program that ignores the option would do its work, which can take an hour.
  if (!/^dist\/|^scripts\/deploy\.sh$/.test(program))
    expect(/helpIfAsked\(|--help|\bhelp:/.test(textOf(program)), `${program} needs helpIfAsked(import.meta.url)`).toBe(
      true
    )
  const { code, stdout, stderr } = await sh(`${line} --help`)
  expect(code, stderr).toBe(0)
  expect(stdout.length).toBeGreaterThan(50)
}

describe('--help', () => {
  test.each(Object.entries(npmScripts))('of npm run %s', (_, line) => expectHelp(line))

  const behindNpm = Object.values(npmScripts).map(programIn)
  const others = pathsUnder('scripts', /^scripts\/[^/]+\.(mjs|ts|sh)$/).filter((path) => !behindNpm.includes(path))
  test.each(others)('of %s', (path) => expectHelp(path.endsWith('.sh') ? path : `node ${path}`))
})

describe('the modules of scripts/ and bench/', () => {
  // scripts/platforms.mjs copies this program into another project, where its imports are.
  const staged = 'scripts/platforms/play.mjs'
  const modules = ['scripts', 'bench']
    .flatMap((folder) => pathsUnder(folder, /\.(mjs|ts)$/))
    .filter((path) => path !== staged)

  test('import only names that exist', async () => {
    // Node.js links all modules before it runs the first, which ends the process.
    const urls = [
      'data:text/javascript,process.exit(7)',
      ...modules.map((path) => pathToFileURL(join(root, path)).href)
    ]
    const input = urls.map((url) => `import ${JSON.stringify(url)}\n`).join('')
    expect(await runNode(['--input-type=module'], { input })).toEqual({ code: 7, stdout: '', stderr: '' })
  })

  /** Paths that a module loads later, or names from the root on, and that do not exist. */
  function missingPaths(path: string, text: string): string[] {
    const loaded = referencesOf(path, text).flatMap(({ kind, name }) =>
      name !== undefined && (kind === 'url' || name.startsWith('.')) ? [join(dirname(path), name)] : []
    )
    const joined = [...text.matchAll(/\binRoot\(((?:'[^']+',?\s*)+)/g)].map(([, parts = '']) =>
      parts.match(/[^',\s]+/g)?.join('/')
    )
    const beside = [...text.matchAll(/\bjoin\(import\.meta\.dirname, '([^']+)'\)/g)].map(([, name = '']) =>
      join(dirname(path), name)
    )
    const quoted = text.match(/(?<=')(?:test|scripts|bench|docs|examples)\/[\w./-]+(?=')/g) ?? []
    const isSource = /^(?!native\/vendor)(lib|server|native|test|scripts|bench|docs|examples|deploy)\//
    const named = [...joined, ...quoted].filter((one) => one !== undefined && isSource.test(one)) as string[]
    return [...loaded, ...beside, ...named]
      .filter((one) => !existsSync(join(root, one)))
      .map((one) => `${path} names ${one}`)
  }

  test('name only files that exist', () => {
    expect(modules.flatMap((path) => missingPaths(path, textOf(path)))).toEqual([])
    const moved = `inRoot('test', 'gone', 'reporter.ts'); run('test/gone.test.ts'); await import('./gone.mjs')`
    expect(missingPaths('scripts/a.mjs', moved)).toHaveLength(3)
    expect(missingPaths('scripts/a.mjs', `join(import.meta.dirname, 'gone.mjs')`)).toHaveLength(1)
  })
})

test.runIf(skipUnless('raft conformance', hasTestdata, absent))(
  'npm run test:conformance runs every file',
  async () => {
    const { code, stdout, stderr } = await npmRun('test:conformance')
    expect(code, stderr).toBe(0)
    expect(stdout).toMatch(/^([1-9]\d*) of \1 files hold$/m)
  }
)

describe('with a replacement for Docker', () => {
  /** Runs a line with a `docker` that records its arguments, and then runs `answer`. */
  async function withDocker(answer: string, line: string) {
    using directory = temporaryDirectory()
    const log = join(directory.path, 'calls')
    for (const name of ['docker', 'docker-compose'])
      writeFileSync(join(directory.path, name), `#!/bin/sh\necho "$*" >> "${log}"\n${answer}\n`, { mode: 0o755 })
    const ended = await sh(line, { PATH: `${directory.path}${delimiter}${process.env['PATH']}` })
    return { ...ended, calls: readFileSync(log, 'utf8').split('\n') }
  }

  const healthy = `case $1 in version) echo amd64 ;; inspect) echo '/varve1 healthy' ;; esac`

  test.each([
    ['docker:up', '', 'compose up --detach'],
    ['docker:logs', '--follow', 'compose logs --follow'],
    ['docker:down', '--volumes', 'compose down --volumes']
  ])('npm run %s calls Compose', async (name, args, call) => {
    const ended = await withDocker(healthy, `${npmScripts[name]} ${args}`)
    expect(ended).toMatchObject({ code: 0, calls: expect.arrayContaining([call]) })
  })

  test('npm run docker:build and check-docker.mjs say that no engine answers', async () => {
    const built = await withDocker('exit 1', npmScripts['docker:build'] ?? '')
    expect(built).toMatchObject({ code: 1, stderr: expect.stringContaining('No Docker engine answers') })
    expect(await withDocker('exit 1', 'node scripts/check-docker.mjs')).toMatchObject({ code: 77 })
  })
})

test.each([
  ['node scripts/prebuilds.mjs moon', 1, 'there is no platform "moon"'],
  ['node scripts/artefact.mjs --arch=moon', 2, '--arch is arm64 or x64'],
  ['node scripts/check-deploy.mjs moon', 2, 'there is no part "moon"']
])('%s is refused', async (line, code, words) => {
  expect(await sh(line)).toMatchObject({ code, stderr: expect.stringContaining(words) })
})
