// Every command in every page of Markdown fits the program that it starts. The commands of `varve` and of the
// benchmarks pass the real parsers, and those of `nc` and `curl` go to a server. The tests of the command line also
// run the sessions whose output the manual shows.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { temporaryDirectory } from '../../support/directory.ts'
import type { Page } from '../../support/pages.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { type RunningServer, root, startServerProcess } from '../../support/varve.ts'
import { faultOf } from './support/command-faults.ts'
import { documentedIn, scriptsOf } from './support/documented.ts'
import { sh, textOf } from './support/shell.ts'

const pages = execFileSync('git', ['ls-files', '-co', '--exclude-standard', '*.md'], { cwd: root, encoding: 'utf8' })
  .split('\n')
  // The changelog also names commands of earlier versions.
  .filter((path) => path !== '' && path !== 'CHANGELOG.md' && existsSync(join(root, path)))
  .map((path) => ({ path, text: textOf(path) }))
const commands = pages.flatMap(documentedIn)

async function faultsOf(page: Page): Promise<string[]> {
  const faults: string[] = []
  for (const command of documentedIn(page)) {
    const fault = await faultOf(command)
    if (fault !== undefined) faults.push(`${page.path}: ${command.words.join(' ')}: ${fault}`)
  }
  return faults
}

test('every command fits its program', async () => {
  expect(commands.length).toBeGreaterThan(250)
  expect((await Promise.all(pages.map(faultsOf))).flat()).toEqual([])
})

test('every block is valid for the shell', async () => {
  const scripts = pages.flatMap(scriptsOf).join('\n')
  expect(await sh('bash -n <<<"$scripts"', { scripts })).toEqual({ code: 0, stdout: '', stderr: '' })
})

test.each([
  ['`varve fly`', 'unknown command'],
  ['`varve cluster status\\|fly`', 'unknown command'],
  ['`npx --no-install varve backup <dir> --fly`', 'unknown option'],
  ['```sh\nA=1 npx --no-install varve get # needs a key\n```', 'missing required argument'],
  ['```console\n$ echo a | varve shell --fly > b\nvarve output\n```', 'unknown option'],
  ['`npm start -- --fly`', 'unknown option'],
  ['```sh\nadmin cluster fly\n```', 'unknown command'],
  ['```sh\nfor a in b; do varve fly; done\n```', 'unknown command'],
  ['`npm run fly`', 'no script fly'],
  ['`npm run bench --out=a`', 'precede "--"'],
  ['`npm run bench -- fly`', 'There is no bench fly'],
  ['`npm test -- test/fly.test.ts`', 'there is no test/fly.test.ts'],
  ['`node scripts/fly.mjs`', 'there is no scripts/fly.mjs'],
  ['`node scripts/smoke.mjs --fly`', 'has no option --fly'],
  ['```sh\nfly away\n```', 'no check knows the program fly']
])('the check finds the fault of %j', async (text, fault) => {
  expect(await faultsOf({ path: 'a.md', text })).toEqual([expect.stringContaining(fault)])
})

describe('a server answers', () => {
  const directory = temporaryDirectory()
  const using = (program: string) => commands.filter(({ words }) => words[0] === program)
  let server: RunningServer
  let httpPort = 0

  beforeAll(async () => {
    httpPort = (await steadyPorts(1))[0] as number
    server = await startServerProcess(['--port', '0', '--http-port', String(httpPort), '--data-dir', directory.path])
  })
  afterAll(async () => {
    await server[Symbol.asyncDispose]()
    directory[Symbol.dispose]()
  })

  test.runIf(skipUnless('nc', hasCommand('nc'), 'needs nc'))('what the pages send with nc', async () => {
    expect(using('nc')).not.toEqual([])
    for (const { line } of using('nc')) {
      const [sender] = /^\s*(printf|echo) '[^']*' \| (?=nc )/.exec(line) ?? []
      expect(sender, line).toBeDefined()
      const { code, stdout } = await sh(`${sender}nc 127.0.0.1 ${server.port}`)
      expect([line, code, stdout]).toEqual([line, 0, expect.stringMatching(/\S/)])
      expect(stdout, line).not.toMatch(/^-ERR/m)
    }
  })

  test('the routes that the pages ask with curl', async () => {
    expect(using('curl')).not.toEqual([])
    for (const { line } of using('curl')) {
      const [, route] = /(?:127\.0\.0\.1|localhost):\d+(\/[^\s'"]*)/.exec(line) ?? []
      const { status } = await fetch(`http://127.0.0.1:${httpPort}${route ?? '/no-local-address'}`)
      expect(status, line).not.toBe(404)
    }
  })
})
