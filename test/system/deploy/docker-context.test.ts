// `docker build` in a clone gets only the files that .dockerignore admits. This runs the Dockerfile's setup on those
// files, without an engine. scripts/check-docker.mjs builds the image itself.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readList } from '../../../scripts/support/project.mjs'
import { scratch } from '../../support/directory.ts'
import { isLinux, skipUnless } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'
import { sh, textOf } from '../project/support/shell.ts'

/** Docker matches a pattern from the root, and a pattern that matches a folder matches all below it. */
function matches([part, ...parts]: string[], names: string[]): boolean {
  if (part === undefined) return true
  if (part === '**') return names.some((_, i) => matches(parts, names.slice(i)))
  const pattern = new RegExp(`^${part.replaceAll('.', '\\.').replaceAll('*', '.*')}$`)
  return names[0] !== undefined && pattern.test(names[0]) && matches(parts, names.slice(1))
}

function filesOfContext(): string[] {
  const rules: string[] = readList(join(root, '.dockerignore'))
  expect(
    rules.filter((rule) => !/^!?[\w.*-]+(\/[\w.*-]+)*$/.test(rule)),
    'rules that this test cannot read'
  ).toEqual([])
  const ruleOf = (path: string) => rules.findLast((rule) => matches(rule.replace('!', '').split('/'), path.split('/')))
  return execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard'], {
    cwd: root,
    encoding: 'utf8'
  })
    .trim()
    .split('\n')
    .filter((path) => existsSync(join(root, path)) && (ruleOf(path)?.startsWith('!') ?? true))
}

/** It reads every source and header as the compiler does, but takes seconds. The linker's output stays empty. */
const preprocessor = `#!/bin/sh
case " $* " in
  *" -shared "*) while [ "$1" != -o ]; do shift; done; : >"$2" ;;
  *) exec c++ -E "$@" ;;
esac
`

test.runIf(skipUnless('Docker context', isLinux, 'the image is built on Linux'))(
  'the setup of the Dockerfile needs only the files of the build context',
  async () => {
    const [context, compiler] = [scratch(), join(scratch(), 'c++')]
    const files = filesOfContext()
    expect(files).toEqual(expect.arrayContaining(['package.json', 'package-lock.json', '.npmrc']))
    expect(files).not.toContain('README.md')
    // The packages and the downloads of this clone replace the registry.
    const downloads = readdirSync(join(root, '.setup')).filter((name) => name.endsWith('.tgz'))
    for (const path of [...files, ...downloads.map((name) => `.setup/${name}`)])
      cpSync(join(root, path), join(context, path))
    symlinkSync(join(root, 'node_modules'), join(context, 'node_modules'))
    writeFileSync(compiler, preprocessor, { mode: 0o755 })

    const dockerfile = textOf('Dockerfile')
    const setup = /node scripts\/[\w. -]+/.exec(dockerfile)?.[0] ?? ''
    const { code, stdout, stderr } = await sh(setup, { CXX: compiler }, context)
    expect(code, stdout + stderr).toBe(0)
    const installed = [...dockerfile.matchAll(/ ([\w./-]+) \/image\//g)].map(([, path]) => path ?? '')
    expect(installed).toContain('deploy/docker/config.yaml')
    expect([...installed, 'dist/server/cli.js'].filter((path) => !existsSync(join(context, path)))).toEqual([])
  }
)
