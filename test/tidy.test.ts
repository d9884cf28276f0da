// The house rules as a test: layers, sizes, banned calls, documents, packaging. The checkers stand in test/tidy/, and each
// is shown here to find what it looks for, so that none of them passes by being blind.
import { createRequire } from 'node:module'
import { relative } from 'node:path'
import { describe, expect, test } from 'vitest'
import { anyFaults, banFaults, pairFaults } from './tidy/bans.ts'
import { groupCircles, importCircles } from './tidy/circles.ts'
import {
  cellLengthMax,
  documentationFaults,
  linkFaults,
  longCells,
  unknownCodes,
  unlistedPages,
  versionFaults
} from './tidy/documents.ts'
import { exists, filesMatching, readSource, root, type SourceFile } from './tidy/files.ts'
import { foldersOf, groups, serverLayers } from './tidy/groups.ts'
import { layerFaults } from './tidy/imports.ts'
import { machineFaults } from './tidy/machine.ts'
import { buildFaults, packageFaults } from './tidy/packaging.ts'
import { longNativeFunctions, longTypescriptFunctions } from './tidy/sizes.ts'
import { bareVersions } from './tidy/versions.ts'
import {
  entriesOf,
  features,
  hasLongForm,
  isIn,
  longOnly,
  longPartOf,
  longParts,
  releaseCheck,
  testFiles,
  tiers
} from './tiers.mjs'

const typescript = /^(lib|server|test|bench|examples)\/.*\.ts$/
const file = (path: string, text: string): SourceFile => ({ path, text })
const lines = (count: number): string => 'a()\n'.repeat(count)

describe('layers', () => {
  test('every file is in a group and imports only what its group may', () => {
    expect(layerFaults(filesMatching(/^(lib|server)\/.*\.ts$|^native\/.*\.(cc|h)$/))).toEqual([])
  })

  test('the server reaches the library only through its public API and its entry files', () => {
    const allowed = groups.filter(({ name }) => name.startsWith('server')).flatMap(({ imports }) => imports)
    expect(allowed.filter((name) => /^lib\/(?!internal\/)/.test(name))).toEqual([])
    expect(layerFaults([file('server/core/store/a.ts', `import '../../../lib/base/errors.ts'`)])).toHaveLength(1)
  })

  test('the folders of server/ import only lower ones, and no subfolder is an exception', () => {
    const ofServer = groups.filter(({ name }) => name.startsWith('server/'))
    const folders = foldersOf(ofServer, 2)
    expect(folders.map(({ name }) => name).sort()).toEqual(serverLayers.toSorted())
    const upwards = ({ name, imports }: (typeof folders)[number]) =>
      imports.filter((other) => serverLayers.indexOf(other) > serverLayers.indexOf(name))
    expect(folders.filter((folder) => upwards(folder).length > 0)).toEqual([])
    expect(groupCircles(foldersOf(ofServer, 3))).toEqual([])
    const excepted = [
      { name: 'a/low', files: /a/, imports: [] },
      { name: 'b', files: /b/, imports: ['a/low'] },
      { name: 'a', files: /a/, imports: ['b'] }
    ]
    expect(groupCircles(excepted)).toEqual([])
    expect(groupCircles(foldersOf(excepted, 1))).toEqual(['a → b → a'])
  })

  test('the entry files only re-export, because the build copies them into each bundle that imports them', () => {
    const rest = ({ text }: SourceFile) => text.replace(/^\/\/.*|^export (type )?\{[^}]*\} from '.*'/gm, '').trim()
    expect(filesMatching(/^lib\/internal\//).flatMap((entry) => rest(entry) || [])).toEqual([])
  })

  test('no imports form a circle, between files or between folders', () => {
    expect(importCircles(filesMatching(/^(lib|server)\/.*\.ts$/))).toEqual([])
    expect(groupCircles(groups)).toEqual([])
    const circle = [file('lib/a.ts', `import type { B } from './b.ts'`), file('lib/b.ts', `export * from './a.ts'`)]
    expect(importCircles(circle)).toEqual(['lib/a.ts → lib/b.ts → lib/a.ts'])
    expect(groupCircles([{ name: 'a', files: /a/, imports: ['a'] }])).toEqual(['a → a'])
  })

  test('finds an arrow that points up, in every form of import', () => {
    const forms = [
      `import { tree } from '../engine/tree/lsm-tree.ts'`,
      `import type { LsmTree } from '../engine/tree/lsm-tree.ts'`,
      `export * from '../engine/tree/lsm-tree.ts'`,
      `const tree = await import('../engine/tree/lsm-tree.ts')`,
      `let tree: import('../engine/tree/lsm-tree.ts').LsmTree`
    ]
    for (const form of forms) expect(layerFaults([file('lib/bytes/batch.ts', form)])).toHaveLength(1)
    expect(
      layerFaults([file('lib/engine/tree/lsm-tree.ts', `import { invalid } from '../../base/errors.ts'`)])
    ).toEqual([])
  })

  test('finds the core reaching up, a path that is not from native/, and a file without a group', () => {
    expect(layerFaults([file('native/core/wal/wal.cc', '#include "binding/convert.h"')])).toHaveLength(1)
    expect(layerFaults([file('native/core/wal/wal.cc', '#include "core/table/reader.h"')])).toHaveLength(1)
    expect(layerFaults([file('native/core/engine.cc', '#include "testing/memory_disk.h"')])).toHaveLength(1)
    expect(layerFaults([file('native/core/wal/wal.cc', '#include "wal.h"')])).toHaveLength(1)
    expect(layerFaults([file('native/core/wal/wal.cc', '#include "core/wal/wal.h"\n#include <vector>')])).toEqual([])
    expect(layerFaults([file('lib/somewhere/new.ts', '')])).toHaveLength(1)
    expect(
      layerFaults([
        file(
          'server/core/connection/client-connection.ts',
          `import { LsmTree } from '../../../lib/engine/tree/lsm-tree.ts'`
        )
      ])
    ).toHaveLength(1)
  })
})

describe('sizes', () => {
  test('no function of TypeScript is too long', () => {
    expect(
      filesMatching(/^(lib|server)\/.*\.ts$|^(scripts|bench)\/.*\.(ts|mjs)$/).flatMap(longTypescriptFunctions)
    ).toEqual([])
    expect(longTypescriptFunctions(file('a.ts', `const f = () => {\n${lines(69)}}`))).toHaveLength(1)
    expect(longTypescriptFunctions(file('a.ts', `class C { f() {\n${lines(68)}} }`))).toEqual([])
  })

  test('no function of C++ is too long', () => {
    expect(filesMatching(/^native\/.*\.(cc|h)$/).flatMap(longNativeFunctions)).toEqual([])
  })

  test('knows functions of C++ from other braces', () => {
    const body = `{\n${'  a();\n'.repeat(69)}}\n`
    const long = (head: string) => longNativeFunctions(file('a.cc', `namespace varve {\n${head} ${body}}\n`)).length
    const heads = [
      'Status Wal::Append(Slice data)',
      'int F() const noexcept',
      'C::C(int a) : a_{a}, b_{1}',
      'C::C() : a_(1)'
    ]
    for (const head of heads) expect([head, long(head)]).toEqual([head, 1])
    for (const head of ['class Wal final', 'struct A : B', 'namespace', 'int table[] ='])
      expect([head, long(head)]).toEqual([head, 0])
    const two = `void F() {\n${'  if (x) { a(); }\n'.repeat(40)}}\n`
    expect(longNativeFunctions(file('a.cc', two + two))).toEqual([])
    expect(
      longNativeFunctions(file('a.cc', `void F() {  // }\n  s = "}";\n${"  c = '}';\n".repeat(70)}}\n`))
    ).toHaveLength(1)
  })
})

describe('bans', () => {
  test('no file contains a banned pattern', () => {
    const files = filesMatching(/^(?!LICENSE|test\/fixtures|bench\/results)/)
    expect(files.flatMap((source) => banFaults(source))).toEqual([])
    expect(filesMatching(typescript).flatMap(anyFaults)).toEqual([])
  })

  const bad: readonly (readonly [string, string])[] = [
    ['lib/disk/fs.ts', `import { readFile } from 'node:fs/promises'`],
    ['lib/engine/log/log.ts', `import net from 'node:net'`],
    ['lib/engine/tree/lsm-tree.ts', 'const now = Date.now()'],
    ['lib/engine/tree/lsm-tree.ts', 'setTimeout(() => {}, 5)'],
    ['server/core/connection/client-connection.ts', `import { Command } from 'commander'`],
    ['server/core/execute/errors.ts', 'canAccessRange(caller.access, {})'],
    ['lib/indexes/local/reader.ts', 'writer.inOrder(read)'],
    ['lib/database/point-reads.ts', 'writer.drain()'],
    ['lib/index.ts', '// @ts-ignore'],
    ['lib/index.ts', '// TODO later'],
    ['test/a.test.ts', `test.only('a', () => {})`],
    ['test/a.test.ts', `describe.runIf(isRoot)('a', () => {})`],
    ['native/core/wal/wal.h', '#pragma once\n#include <napi.h>'],
    ['native/core/wal/wal.cc', 'void F() { throw 1; }'],
    ['native/core/wal/wal.cc', 'auto* a = new Wal();'],
    ['native/core/wal/wal.cc', 'void F() { delete a; }'],
    ['native/core/wal/wal.h', 'int a;']
  ]
  test.each(bad)('finds what is wrong in %s: %s', (path, text) => {
    expect(banFaults(file(path, text))).toHaveLength(1)
  })

  const good: readonly (readonly [string, string])[] = [
    [
      'lib/engine/tree/lsm-tree.ts',
      `// Date.now() is not for here\nconst text = 'Math.random()'\n/** setTimeout( */\nconst t = \`Date.now\``
    ],
    ['server/cli/serve/serve.ts', `import { Command } from 'commander'`],
    ['test/a.test.ts', `describe.runIf(skipUnless('root', isRoot, 'needs root'))('a', () => {})`],
    [
      'native/core/wal/wal.h',
      '#pragma once\nstruct Wal {\n  Wal(const Wal&) = delete;  // never throw, never new Wal\n};'
    ],
    ['native/core/skiplist.cc', 'auto* node = new (memory) Node;'],
    ['native/core/memtable/arena.cc', 'char* block = new char[size];']
  ]
  test.each(good)('finds nothing in %s: %s', (path, text) => {
    expect(banFaults(file(path, text))).toEqual([])
  })

  test('finds a command that takes varve from the npm registry', () => {
    const faultsOf = (line: string) => banFaults(file('docs/a.md', `Run \`${line}\`.`))
    const fetching = [
      ...['npx varve serve', 'npx -y varve@latest', 'npx --package=varve a', 'npx\nvarve', 'npx \\\n  varve'],
      ...['npm exec -- varve', 'npm i varve', 'npm install -g yaml varve', 'yarn global add varve', 'pnpm add "varve"'],
      ...['bunx varve', 'pnpm dlx varve', 'yarn dlx varve', 'deno run npm:varve', 'npm i a@npm:varve@1']
    ]
    const local = [
      ...['npx --no-install varve serve', 'npm install ./varve-0.6.0.tgz', 'npm i varve.tgz', 'yarn add varve@./a.tgz'],
      ...['npx node-gyp rebuild --directory node_modules/varve/native', 'npx esbuild --external:varve']
    ]
    expect(fetching.filter((line) => faultsOf(line).length !== 1)).toEqual([])
    expect(local.flatMap(faultsOf)).toEqual([])
  })

  test('no declaration of the product builds an array only to take it apart', () => {
    expect(filesMatching(/^(lib|server)\/.*\.ts$/).flatMap(pairFaults)).toEqual([])
    const faultsOf = (text: string) => pairFaults(file('lib/a.ts', text))
    const slow = ['const [a, b] = [x, y]', 'let [a, { b }]: T = [\nx,\ny\n]', 'for (let [a, b] = [0, 1] as const; ; );']
    expect(slow.filter((text) => faultsOf(text).length !== 1)).toEqual([])
    expect(['const [a] = [...set]', 'const [a, b] = [x, y].sort()', '[a, b] = [b, a]'].flatMap(faultsOf)).toEqual([])
  })

  test('finds any', () => {
    expect(anyFaults(file('a.ts', 'const a = b as any\nlet c: any[]'))).toHaveLength(2)
    expect(anyFaults(file('a.ts', 'const any = 1 // any'))).toEqual([])
  })
})

describe('formats and cluster versions', () => {
  test('only the table of features has their numbers', () => {
    expect(filesMatching(/^(lib|server)\/.*\.ts$/).flatMap(bareVersions)).toEqual([])
  })

  test.each([
    'context.dataFormat < 3',
    '4 <= this.#format',
    'formatOf([table]) === 1',
    'format === 3',
    '(store.cluster?.version ?? 5) < 5',
    'version >= 6',
    'view.version === 2',
    'peers.versionOf(id) !== 1',
    `Number(await wire.call('PAGE', 'FORMAT')) >= 4`,
    'switch (dataFormat) { case 3: }',
    'db.prepareFormat(5)',
    'const clusterVersionMin = 4',
    `fail('SWAPDB needs cluster version 2')`
  ])('finds the bare number in %s', (text) => {
    expect(bareVersions(file('server/a.ts', text))).toHaveLength(1)
  })

  test.each([
    'context.dataFormat < features.collections.format',
    '(version.dataFormat ?? 1) < format',
    'caller.version === 2',
    'formatVersion !== 1',
    'version.levels.length > 0',
    '// format < 3 in cluster version 2'
  ])('finds nothing in %s', (text) => {
    expect(bareVersions(file('server/a.ts', text))).toEqual([])
  })
})

describe('documents', () => {
  test('docs/library/errors.md documents every error code, under a heading of its own', async () => {
    // The path is not a literal, so that this file compiles while there is no table yet.
    const table = '../lib/base/errors.ts'
    if (!exists('lib/base/errors.ts')) return
    const { errorCodes } = (await import(table)) as { errorCodes: Record<string, string> }
    expect(documentationFaults(errorCodes, readSource('docs/library/errors.md').text)).toEqual([])
    const literals = filesMatching(/^(lib|server)\/.*\.ts$|^native\/.*\.(cc|h|cjs)$/)
    expect(literals.flatMap((source) => unknownCodes(source, errorCodes))).toEqual([])
  })

  test('links between documents lead somewhere', () => {
    const textOf = (path: string) => (exists(path) ? (path.endsWith('.md') ? readSource(path).text : '') : undefined)
    expect(linkFaults(filesMatching(/\.md$/), textOf)).toEqual([])
    const text = '# A page\n[a](#a-page) [b](#b) [c](c.md) [d](https://example.org/d)'
    expect(linkFaults([file('a.md', text)], () => undefined)).toHaveLength(2)
  })

  test(`no cell of a written table has more than ${cellLengthMax} characters`, () => {
    expect(filesMatching(/^(?!docs\/reference\/).*\.md$/).flatMap(longCells)).toEqual([])
    const longest = 'a'.repeat(cellLengthMax)
    expect(longCells(file('a.md', `| ${longest} | ${longest} |\n${longest}a`))).toEqual([])
    expect(longCells(file('a.md', `| b | ${longest}a |\n| ${longest}\\|a |`))).toHaveLength(2)
  })

  test('the index of the manual lists every page', () => {
    expect(unlistedPages(readSource('docs/README.md'), filesMatching(/^docs\/.*\.md$/))).toEqual([])
    const index = file('docs/README.md', 'See [b](b.md).\n- [a](start/a.md) and [b](b.md)')
    expect(unlistedPages(index, [index, file('docs/start/a.md', ''), file('docs/b.md', '')])).toHaveLength(1)
    const folder = [file('docs/api/README.md', '[c](c.md)'), file('docs/api/c.md', ''), file('docs/api/d.md', '')]
    expect(unlistedPages(file('docs/README.md', '- [API](api/README.md)'), folder)).toEqual([
      'docs/README.md does not list docs/api/d.md'
    ])
  })

  test('documents name versions, and the newest is that of the package', () => {
    const { version } = JSON.parse(readSource('package.json').text)
    expect(filesMatching(/\.md$/).flatMap((page) => versionFaults(page, version))).toEqual([])
    expect(/^## (\S+)/m.exec(readSource('CHANGELOG.md').text)?.[1]).toBe(version)
    expect(/^\| (\d\S+)/m.exec(readSource('docs/start/versions.md').text)?.[1]).toBe(version)
    expect(versionFaults(file('a.md', 'commit 817610f, varve-1.0.0.tgz, varve-2.0.0.tgz'), '2.0.0')).toHaveLength(2)
  })

  test('finds a code without a heading, a heading without a code, a meaning that is no sentence', () => {
    const codes = { VARVE_CLOSED: 'The database is closed.' }
    expect(documentationFaults(codes, '### `VARVE_CLOSED`\n')).toEqual([])
    expect(documentationFaults(codes, 'VARVE_CLOSED\n')).toHaveLength(1)
    expect(documentationFaults(codes, '### `VARVE_CLOSED`\n### `VARVE_GONE`\n')).toHaveLength(1)
    expect(documentationFaults({ VARVE_CLOSED: 'closed' }, '### `VARVE_CLOSED`\n')).toHaveLength(1)
    expect(unknownCodes(file('lib/a.ts', `fail('VARVE_NEW')`), codes)).toHaveLength(1)
    expect(unknownCodes(file('lib/a.ts', `fail('VARVE_CLOSED', env['VARVE_SEED'])`), codes)).toEqual([])
  })
})

describe('tiers of tests', () => {
  test('every entry of test/tiers.mjs names a test', () => {
    const lists = [
      ...Object.values(features),
      longOnly,
      releaseCheck.privileged,
      releaseCheck.alone,
      releaseCheck.campaigns,
      ...Object.values(longParts).flatMap((part) => part.tests ?? [])
    ]
    const names = (entry: string) => testFiles.some(isIn(entry))
    expect(lists.flatMap(entriesOf).filter((entry) => !names(entry))).toEqual([])
    expect(names('lib/gone')).toBe(false)
  })

  test('every file runs in CI or in a part of test:long, and every long form has a part', () => {
    const inCi = Object.values(tiers).flat()
    expect(inCi).toEqual([...new Set(inCi)])
    expect(testFiles.filter((path) => !inCi.includes(path) && !hasLongForm(path))).toEqual([])
    expect(testFiles.filter((path) => hasLongForm(path) && longPartOf(path) === undefined)).toEqual([])
  })

  test('CI runs every file that opens stored data', () => {
    expect(tiers.system).toEqual(expect.arrayContaining(testFiles.filter((path) => path.includes('/released/'))))
  })
})

describe('packaging', () => {
  test('package.json keeps its promises', () => {
    const manifest = JSON.parse(readSource('package.json').text)
    expect(packageFaults(manifest)).toEqual([])
    const bad = { ...manifest, gypfile: true, files: ['binding.gyp'], scripts: { ...manifest.scripts, install: 'x' } }
    expect(packageFaults(bad)).toHaveLength(3)
  })

  test('both builds ask for the same sources, and get every native/**/*.cc', () => {
    for (const path of ['native/varve.gypi', 'CMakeLists.txt'])
      expect(buildFaults(path, readSource(path).text)).toEqual([])
    expect(buildFaults('a.gyp', `'sources': ['native/core/wal/wal.cc']`)).toHaveLength(2)
    const { sources } = createRequire(import.meta.url)('../native/sources.cjs') as {
      sources(folder: string, platform: string): string[]
    }
    const listed = (platform: string) => sources('', platform).map((path) => relative(root, path).replaceAll('\\', '/'))
    const all = [...new Set([...listed('linux'), ...listed('win32')])].sort()
    expect(all).toEqual(filesMatching(/^native\/.*\.cc$/).map(({ path }) => path))
    expect(listed('linux').filter((path) => /windows/.test(path))).toEqual([])
    expect(listed('win32').filter((path) => /posix/.test(path))).toEqual([])
  })

  test('no file tells of the machine it was written on', () => {
    expect(filesMatching(/^(?!test\/tidy)(?!.*\.(png|sst|wal|pbf)$)/).flatMap(machineFaults)).toEqual([])
    expect(machineFaults(file('a', 'cd /home/someone/varve'))).toHaveLength(1)
    expect(machineFaults(file('a', '"resolved": "http://10.0.0.1/a.tgz"'))).toHaveLength(1)
    expect(machineFaults(file('a', 'see https://registry.npmjs.org/varve and ./work/a'))).toEqual([])
  })
})
