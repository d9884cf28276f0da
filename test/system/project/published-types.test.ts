// The types of the package as it is installed: they compile in programs of every kind, with each supported TypeScript and without
// skipLibCheck, and an editor offers what the documentation names and nothing else.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import { campaign } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { blocksOf, pageAt, pages } from '../../support/pages.ts'
import { root, runNode } from '../../support/varve.ts'

const modules = join(root, 'node_modules')
const compilers = join(root, '.setup', 'compilers', 'node_modules')
const work = scratch()

/** A program's directory with varve installed. */
function project(name: string, { hasNodeTypes = true } = {}): string {
  const directory = join(work, name)
  const installed = join(directory, 'node_modules')
  mkdirSync(join(installed, '@types'), { recursive: true })
  for (const part of ['package.json', 'native/index.d.cts']) cpSync(join(root, part), join(installed, 'varve', part))
  cpSync(join(root, 'dist'), join(installed, 'varve', 'dist'), {
    recursive: true,
    filter: (path) => !/\.(c?js|bytecode)$/.test(path)
  })
  if (hasNodeTypes) {
    symlinkSync(join(modules, '@types', 'node'), join(installed, '@types', 'node'), 'junction')
    symlinkSync(join(modules, 'undici-types'), join(installed, 'undici-types'), 'junction')
  }
  writeFileSync(join(directory, 'package.json'), '{ "type": "module" }')
  return directory
}

const adapters = { path: 'docs/library/adapters.md', text: pageAt('docs/library/adapters.md') }
// These examples have functions, whose parameters need types in TypeScript.
const withFunctions = /^(bullmq|cit|example-directory|embedded-server|http-cache|job-queue|search|sessions|time-series)/

/** Programs of the documentation, by file name, as the reader would put them into a TypeScript file. */
function documented(): ReadonlyMap<string, string> {
  const programs = new Map<string, string>()
  const texts = pages.filter(({ path }) => path !== adapters.path).flatMap((page) => blocksOf(page, '[jt]s'))
  for (const text of texts) programs.set(`page-${programs.size}.ts`, text)
  for (const name of readdirSync(join(root, 'examples'))) {
    if (!name.endsWith('.mjs') || withFunctions.test(name)) continue
    programs.set(name.replace('.mjs', '.ts'), readFileSync(join(root, 'examples', name), 'utf8'))
  }
  return programs
}

function compile(directory: string, compiler: string, options: string, files: readonly string[]): string {
  const flags = `--strict --noEmit --target es2022 --lib es2022 ${options}`.split(' ')
  const args = [join(compiler, 'bin', 'tsc'), ...flags, ...files]
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: directory, encoding: 'utf8' })
  return `${stdout}${stderr}`
}

function compileAll(name: string, compiler: string, options: string): string {
  const directory = project(name)
  for (const library of ['ioredis', 'bullmq', 'lru-cache', '@upstash'])
    symlinkSync(join(modules, library), join(directory, 'node_modules', library), 'junction')
  const programs = documented()
  expect(programs.size).toBeGreaterThan(15)
  for (const [file, text] of programs) writeFileSync(join(directory, file), text)
  writeFileSync(join(directory, 'example-directory.d.mts'), 'export function exampleDirectory(): string\n')
  const fixtures = options.includes('bundler') ? ['generic.ts'] : ['generic.ts', 'common.cts']
  for (const file of fixtures) cpSync(join(root, 'test', 'fixtures', 'types', file), join(directory, file))
  return compile(directory, compiler, options, [...fixtures, ...programs.keys()])
}

describe('programs compile', () => {
  const nodenext = '--module nodenext --types node'
  test('with the TypeScript of this project', () => {
    const options = `${nodenext} --declaration`
    expect(compileAll('here', join(modules, 'typescript'), options)).toBe('')
  })

  // The declarations of unstorage import the packages of all of its drivers, so libraries cannot be checked here.
  test('with the adapters and their peers', () => {
    const directory = project('adapters')
    for (const peer of ['abstract-level', 'keyv', 'unstorage'])
      symlinkSync(join(modules, peer), join(directory, 'node_modules', peer), 'junction')
    writeFileSync(join(directory, 'program.ts'), blocksOf(adapters, 'js').join(''))
    expect(compile(directory, join(modules, 'typescript'), `${nodenext} --skipLibCheck`, ['program.ts'])).toBe('')
  })

  const versions = [
    ['typescript-5.6', '--module node16 --types node'],
    ['typescript-5.6', '--module esnext --moduleResolution bundler --types node'],
    ['typescript-6.0', nodenext],
    // Without `types`: these versions take in no @types of their own accord.
    ['typescript-7.1', '--module nodenext'],
    ['typescript-7.1', '--module esnext --moduleResolution bundler']
  ] as const
  test.each(campaign<readonly (typeof versions)[number][]>('TypeScript versions', { short: [], long: versions }))(
    'with %s, %s',
    async (compiler, options) => {
      expect(await runNode(['scripts/compilers.mjs'])).toMatchObject({ code: 0 })
      const name = `${compiler}-${options.split(' ')[1]}`
      expect(compileAll(name, join(compilers, compiler), options)).toBe('')
    }
  )

  test('the recipe for hot reloads keeps the type of the database', () => {
    const directory = project('reload')
    const [recipe] = blocksOf({ path: 'docs/library/hosts.md', text: pageAt('docs/library/hosts.md') }, '[jt]s')
    writeFileSync(join(directory, 'program.ts'), `${recipe}\n// @ts-expect-error\nawait db.put('key', 1)\n`)
    expect(compile(directory, join(modules, 'typescript'), nodenext, ['program.ts'])).toBe('')
  })

  test('where @types/node is missing, the compiler says so', () => {
    const directory = project('without', { hasNodeTypes: false })
    writeFileSync(join(directory, 'program.ts'), "import { open } from 'varve'\nawait open('./data')\n")
    const said = compile(directory, join(modules, 'typescript'), '--module nodenext', ['program.ts'])
    expect(said).toContain("Cannot find type definition file for 'node'")
    expect(said).toContain('npm i --save-dev @types/node')
  })
})

/** What an editor offers after `name.` in a program, for each of the names. */
function offered(program: string, names: readonly string[]): ReadonlyMap<string, readonly string[]> {
  const directory = project('editor')
  const file = join(directory, 'program.ts')
  const text = `${program}\n${names.map((name) => `${name}./**/;`).join('\n')}\n`
  writeFileSync(file, text)
  const { sys } = ts
  const service = ts.createLanguageService({
    ...sys,
    useCaseSensitiveFileNames: () => sys.useCaseSensitiveFileNames,
    getCompilationSettings: () => ({ strict: true, target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.NodeNext }),
    getScriptFileNames: () => [file],
    getScriptVersion: () => '1',
    getScriptSnapshot: (path) => {
      const content = sys.readFile(path)
      return content === undefined ? undefined : ts.ScriptSnapshot.fromString(content)
    },
    getCurrentDirectory: () => directory,
    getDefaultLibFileName: ts.getDefaultLibFilePath
  })
  return new Map(
    names.map((name) => {
      const position = text.indexOf(`${name}./**/`) + name.length + 1
      const completions = service.getCompletionsAtPosition(file, position, { includeCompletionsWithInsertText: true })
      const members = (completions?.entries ?? []).map((entry) => entry.name)
      // For [Symbol.asyncDispose] and the like.
      return [name, members.filter((member) => member !== 'Symbol').sort()]
    })
  )
}

/** The members of classes that have a heading on a page of the reference, without the static ones. */
function referenced(page: string, ...classes: readonly string[]): readonly string[] {
  const heading = new RegExp(`^### (?:${classes.join('|')})\\.(\\w+).*\\n\\n.*\\n(?!static |constructor)`, 'gm')
  return [...pageAt(`docs/reference/api/${page}.md`).matchAll(heading)].map(([, name]) => name ?? '').sort()
}

test('an editor offers what the documentation names', () => {
  const program = `import { open, type Transaction } from 'varve'
import { Client } from 'varve/client'
const db = await open('./data')
const space = db.space('a')
const snapshot = db.snapshot()
const iterator = db.iterator()
const tx = {} as Transaction
const client = await Client.connect()`
  const members = offered(program, ['db', 'space', 'snapshot', 'iterator', 'tx', 'client'])
  const database = referenced('database', 'Database', 'Space')
  expect(database).toContain('deleteRange')
  expect(members.get('db')).toEqual(database)
  const ofDatabases = [
    ...['backup', 'checkpoint', 'close', 'describe', 'drain', 'dropSpace', 'flush', 'health', 'off', 'on', 'path'],
    ...['backupToArchive', 'flushArchive', 'refresh', 'resume', 'snapshot', 'space', 'spaces', 'stats', 'transaction'],
    ...['migrate', 'takeOverArchive']
  ]
  expect(members.get('space')).toEqual(database.filter((name) => !ofDatabases.includes(name)))
  expect(members.get('snapshot')).toEqual(['close', 'sequence', 'timeMs'])
  expect(members.get('iterator')).toEqual(['all', 'close', 'next', 'nextv', 'seek', 'toArray'])
  const ofTransactions =
    'count del deleteRange get getEntry getMany has hash increment index iterator keys list page persist put query set sortedSet space stream touch ttl type update values'.split(
      ' '
    )
  expect(members.get('tx')).toEqual(ofTransactions)
  expect(members.get('client')).toEqual(referenced('client', 'Client'))
})
