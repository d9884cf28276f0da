// Tests varve with bundlers and test runners. Each tool has its default configuration, plus the line that
// docs/start/install.md gives for it.
//
//   node scripts/bundlers.mjs          all of them
//   node scripts/bundlers.mjs webpack  one of them
//
// The tools are too large to be development dependencies, so the script installs them below .setup/. Exits with 77 if
// they cannot be installed.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { runChecks } from './support/checks.mjs'
import { helpIfAsked } from './support/help.mjs'
import { CheckError, documentedLines, makeProject, packPackage, runIn } from './support/package.mjs'
import { inRoot } from './support/project.mjs'
import { fetchTools } from './support/tools.mjs'

helpIfAsked(import.meta.url)

const serverFile = 'server.mjs'
const server = readFileSync(inRoot('scripts', 'support', 'bundled-server.mjs'), 'utf8')
const lines = documentedLines('Bundlers')
const answered = '{"visits":1}\ntrue\n'

/**
 * A check that bundles scripts/support/bundled-server.mjs with the command `bundle`, runs the resulting file `result`,
 * and compares its output.
 */
const bundler = (packages, files, bundle, result) => ({
  packages,
  files: { [serverFile]: server, ...files },
  check: (project, tool) => {
    runIn(project, process.execPath, [tool(bundle[0]), ...bundle.slice(1)])
    const printed = runIn(project, process.execPath, [result, join(project, 'data')])
    if (printed !== answered) throw new CheckError(`the bundle printed ${printed}`)
  }
})

const runner = (packages, files, runs) => ({
  packages,
  files,
  check: (project, tool) => {
    for (const [file, ...args] of runs) runIn(project, process.execPath, [tool(file), ...args])
  }
})

const suite = readFileSync(inRoot('scripts', 'support', 'suite.cjs'), 'utf8')
const page = `import { open } from 'varve'
export const dynamic = 'force-dynamic'
export async function GET() {
  const db = await open('./data')
  await db.put('visits', '1')
  const visits = await db.get('visits')
  await db.close()
  return Response.json({ visits })
}
`

const standalone = `require('varve').open({ temporary: true }).then(async (db) => {
  console.log(await db.list('jobs').push('first'))
  await db.close()
})
`

const tools = {
  esbuild: bundler(
    ['esbuild@0.28'],
    {},
    [
      'esbuild/bin/esbuild',
      serverFile,
      '--bundle',
      '--platform=node',
      '--format=esm',
      '--outfile=out.mjs',
      lines.esbuild
    ],
    'out.mjs'
  ),
  // The alternative that the error of a missing addon recommends. The bundle runs without node_modules.
  'esbuild-copy': {
    packages: ['esbuild@0.28'],
    files: { 'app.cjs': standalone },
    check: (project, tool) => {
      const loader = readFileSync(inRoot('native', 'index.cjs'), 'utf8')
      const flags = /\(esbuild: (--format[^)]+)\)/.exec(loader)[1].split(' ')
      const bundling = ['app.cjs', '--bundle', '--platform=node', '--outfile=out/app.cjs', ...flags]
      runIn(project, process.execPath, [tool('esbuild/bin/esbuild'), ...bundling])
      rmSync(join(project, 'node_modules'), { recursive: true })
      const printed = runIn(project, process.execPath, ['out/app.cjs'])
      if (printed !== '1\n') throw new CheckError(`the bundle printed ${printed}`)
    }
  },
  webpack: bundler(
    ['webpack@5', 'webpack-cli@8'],
    {
      'webpack.config.cjs': `module.exports = {
  mode: 'production', target: 'node', entry: './${serverFile}', output: { filename: 'out.cjs' },
  ${lines.webpack}
}`
    },
    ['webpack/bin/webpack.js', '--config', 'webpack.config.cjs'],
    'dist/out.cjs'
  ),
  rollup: bundler(
    ['rollup@5'],
    {},
    ['rollup/dist/bin/rollup', serverFile, '--file', 'out.mjs', ...lines.rollup.split(' ')],
    'out.mjs'
  ),
  vite: bundler(['vite@8'], {}, ['vite/bin/vite.js', 'build', '--ssr', serverFile], 'dist/server.js'),
  next: {
    packages: ['next@16', 'react@19', 'react-dom@19'],
    files: {
      'next.config.mjs': `export default { ${lines['Next.js']} }\n`,
      'app/layout.js': `export default ({ children }) => <html><body>{children}</body></html>\n`,
      'app/visits/route.js': page,
      'ask.mjs': readFileSync(inRoot('scripts', 'support', 'ask-next.mjs'), 'utf8')
    },
    check: (project, tool) => {
      runIn(project, process.execPath, [tool('next/dist/bin/next'), 'build'])
      const printed = runIn(project, process.execPath, ['ask.mjs', tool('next/dist/bin/next')])
      if (printed !== '{"visits":"1"}\n') throw new CheckError(`the route answered ${printed}`)
    }
  },
  jest: runner(['jest@30'], { 'a.test.js': suite, 'b.test.js': suite }, [
    ['jest/bin/jest.js'],
    ['jest/bin/jest.js', '--runInBand']
  ]),
  vitest: runner(
    ['vitest@5'],
    // vitest would find the configuration of this repository in a parent folder.
    { 'vitest.config.mjs': 'export default {}', 'a.test.mjs': toModule(suite), 'b.test.mjs': toModule(suite) },
    ['threads', 'forks'].map((pool) => ['vitest/vitest.mjs', 'run', '--globals', `--pool=${pool}`])
  )
}

function toModule(text) {
  return text.replaceAll(/const (.*) = require\((.*)\)/g, 'import $1 from $2')
}

/**
 * Runs one check in a new project. The project is below the directory with the tool's packages, so that Node.js finds
 * them.
 */
function tryTool(name, installed) {
  const { packages, files, check } = tools[name]
  const cache = fetchTools(name, packages)
  const project = mkdtempSync(join(cache, 'project-'))
  try {
    makeProject(project, name === 'jest' ? {} : { type: 'module' })
    cpSync(join(installed, 'node_modules'), join(project, 'node_modules'), { recursive: true })
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(project, path)), { recursive: true })
      writeFileSync(join(project, path), text)
    }
    check(project, (file) => join(cache, 'node_modules', file))
  } finally {
    rmSync(project, { recursive: true, force: true })
  }
}

const work = mkdtempSync(join(tmpdir(), 'varve-bundlers-'))
try {
  const tarball = packPackage(work).path
  const installed = makeProject(join(work, 'installed'))
  runIn(installed, 'npm', ['install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', tarball])
  const checks = Object.fromEntries(Object.keys(tools).map((name) => [name, () => tryTool(name, installed)]))
  runChecks('bundlers', checks, process.argv.slice(2))
} finally {
  rmSync(work, { recursive: true, force: true })
}
