// Installs the packed tarball as a user does, and uses it by import, by require, from TypeScript and by its command.
// The project is outside of this clone, so this test finds errors in `files`, `exports` and `imports` of package.json.
//
//   node scripts/smoke.mjs                  with the prebuild of this platform, and without a compiler on PATH
//   node scripts/smoke.mjs --from-source    without a prebuild: runs the build command that the loader's error gives
import { copyFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import ts from 'typescript'
import { helpIfAsked } from './support/help.mjs'
import {
  CheckError,
  installedSize,
  makeProject,
  megabytes,
  nodeOnly,
  packPackage,
  playQuickStarts,
  runIn,
  seconds,
  withPath
} from './support/package.mjs'
import { isReleaseBuild, noticesPathOf, prebuildPath } from './support/prebuild.mjs'
import { inRoot, output } from './support/project.mjs'
import { checkStackTraces } from './support/stack-traces.mjs'
import { fetchTools, Unreachable } from './support/tools.mjs'

helpIfAsked(import.meta.url)

const packagesMax = 15
const tarballBytesMax = 15e6
const fromSource = process.argv.includes('--from-source')
const work = mkdtempSync(join(tmpdir(), 'varve-smoke-'))
const user = makeProject(join(work, 'user'))

function checkTarball({ path, files, size, unpackedSize }) {
  const needed = [
    'native/binding.gyp',
    'native/varve.gypi',
    'native/build.cjs',
    'native/headers.cjs',
    'native/sources.cjs',
    'native/addon.cc',
    'native/vendor/aegis/aegis256.c',
    'native/vendor/aegis/LICENSE',
    'native/vendor/lz4/lz4.c',
    'native/vendor/lz4/LICENSE',
    'native/vendor/zstd/lib/zstd.h',
    'native/vendor/zstd/LICENSE',
    'dist/server/core/lua/short.wasm',
    'dist/server/core/lua/long.wasm',
    'dist/server/core/lua/LICENSE',
    'dist/server/http/console/page/uplot.js',
    'dist/server/http/console/page/uplot.css',
    'dist/server/http/console/page/uplot-LICENSE',
    'LICENSE',
    'README.md'
  ]
  const released = files.filter((file) => file.endsWith('.node') && isReleaseBuild(file))
  const absent = [prebuildPath(), ...released.map(noticesPathOf), ...needed].filter((file) => !files.includes(file))
  if (absent.length > 0) throw new CheckError(`the tarball lacks ${absent.join(', ')}`)
  const unwanted = files.filter((file) =>
    /^(binding\.gyp$|(test|bench|scripts|lib|server)\/)|ts\.map$|^native\/build\//.test(file)
  )
  if (unwanted.length > 0) throw new CheckError(`the tarball has files it must not have: ${unwanted.join(', ')}`)
  if (size > tarballBytesMax)
    throw new CheckError(`the tarball has ${megabytes(size)}, more than ${megabytes(tarballBytesMax)}`)
  console.log(`smoke: ${path}: ${megabytes(size)}, ${files.length} files, ${megabytes(unpackedSize)} unpacked`)
}

function install(tarball) {
  const startedMs = performance.now()
  const npm = join(dirname(output('npm', ['root', '-g']).trim()), 'node_modules', 'npm', 'bin', 'npm-cli.js')
  const args = [
    npm,
    'install',
    '--ignore-scripts',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    '--loglevel=error',
    tarball
  ]
  runIn(user, process.execPath, args, withPath(nodeOnly(join(work, 'bin'))))
  const { packages, bytes } = installedSize(user)
  console.log(`smoke: installed in ${seconds(startedMs)} without a compiler: ${packages} packages, ${megabytes(bytes)}`)
  if (packages > packagesMax) throw new CheckError(`varve installs ${packages} packages, more than ${packagesMax}`)
}

const adapterCalls = `
const level = new VarveLevel('level')
const keyv = new Keyv(new KeyvVarve('keyv'))
const storage = createStorage({ driver: varveDriver({ path: 'unstorage' }) })
Promise.all([level.put('k', 'a'), keyv.set('k', 'b'), storage.setItem('k', 'c')])
  .then(() => Promise.all([level.get('k'), keyv.get('k'), storage.getItem('k')]))
  .then((values) => console.log(values.join('')))
  .then(() => Promise.all([level.close(), keyv.disconnect(), storage.dispose()]))
`
const adapterNames = Object.entries({
  VarveLevel: 'varve/level',
  KeyvVarve: 'varve/keyv',
  varveDriver: 'varve/unstorage',
  Keyv: 'keyv',
  createStorage: 'unstorage'
})
const adapterImports = adapterNames.map(([name, from]) => `import { ${name} } from '${from}'`).join('\n')
const adapterRequires = adapterNames.map(([name, from]) => `const { ${name} } = require('${from}')`).join('\n')

// The optional peers are added only here, so the earlier steps show that varve works without them.
function useAdapters() {
  for (const peer of ['abstract-level', 'keyv', 'unstorage']) {
    symlinkSync(inRoot('node_modules', peer), join(user, 'node_modules', peer), 'junction')
  }
  for (const [file, head] of Object.entries({ 'adapters.mjs': adapterImports, 'adapters.cjs': adapterRequires })) {
    writeFileSync(join(user, file), head + adapterCalls)
    const printed = runIn(user, process.execPath, [file]).trim()
    if (printed !== 'abc') throw new CheckError(`${file} printed ${printed}`)
  }
  // The declarations of unstorage import the packages of all of its drivers, so libraries cannot be checked here.
  for (const how of compilers.slice(0, 2)) compile({ ...how, skipLibCheck: true }, adapterImports + adapterCalls)
}

const serverCalls = `
serve({ temporary: true }).then(async (server) => {
  const client = await server.client()
  await client.call(['JSON.SET', 'd', '$', '[7]'])
  console.log(await client.call(['EVAL', 'return 6 * redis.call("JSON.GET", KEYS[1], "[0]")', 1, 'd']))
  await server.close()
})
`

function useServer() {
  const heads = {
    'server.mjs': "import { serve } from 'varve/server'",
    'server.cjs': "const { serve } = require('varve/server')"
  }
  for (const [file, head] of Object.entries(heads)) {
    writeFileSync(join(user, file), head + serverCalls)
    const printed = runIn(user, process.execPath, [file]).trim()
    if (printed !== '42') throw new CheckError(`${file} printed ${printed}`)
  }
}

function useBucket() {
  copyFileSync(inRoot('scripts', 'support', 'bundled-server.mjs'), join(user, 'bucket.mjs'))
  runIn(user, process.execPath, ['bucket.mjs', 'visits'])
}

const typed = `
import { open, VarveError, type Database } from 'varve'
import { Client, ClientError } from 'varve/client'
import { serve } from 'varve/server'
export async function use(): Promise<string | undefined> {
  const db: Database = await open('data')
  const value: string | undefined = await db.get('key')
  await (await serve({ db, config: { limits: { bulk: '1MiB' } } })).close()
  await db.close()
  const refused: Client | ClientError = await Client.connect({ port: 1 }).catch((error: ClientError) => error)
  if (refused instanceof VarveError) throw refused
  return value
}
`

/** TypeScript must find varve's types with each of these options. `type` is a field of the project's package.json. */
const compilers = [
  { type: 'module', module: 'nodenext' },
  { type: 'commonjs', module: 'nodenext' },
  { type: 'module', module: 'node16' },
  { type: 'commonjs', module: 'node16' },
  { type: 'module', module: 'esnext', moduleResolution: 'bundler' },
  { type: 'commonjs', module: 'commonjs', moduleResolution: 'node10', ignoreDeprecations: '6.0' }
]

/** The declarations of JavaScript and Node.js. They are large, so they are parsed only once, and not checked themselves. */
const isOfPlatform = (path) => /\/node_modules\/(typescript|@types\/node|undici-types)\//.test(path)
const platformFiles = new Map()

function compilerHost(options) {
  const host = ts.createCompilerHost(options)
  const getSourceFile = (path, how) => {
    if (!isOfPlatform(path)) return host.getSourceFile(path, how)
    const key = `${how.impliedNodeFormat} ${path}`
    if (!platformFiles.has(key)) platformFiles.set(key, host.getSourceFile(path, how))
    return platformFiles.get(key)
  }
  return {
    ...host,
    getSourceFile,
    getCurrentDirectory: () => user,
    jsDocParsingMode: ts.JSDocParsingMode.ParseForTypeErrors
  }
}

function compile({ type, ...how }, source = typed) {
  const compilerOptions = {
    target: 'es2023',
    lib: ['es2023', 'esnext.disposable'],
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    noEmit: true,
    types: ['node'],
    typeRoots: [inRoot('node_modules', '@types')],
    ...how
  }
  writeFileSync(join(user, 'use.ts'), source)
  const manifest = JSON.parse(readFileSync(join(user, 'package.json'), 'utf8'))
  writeFileSync(join(user, 'package.json'), JSON.stringify({ ...manifest, type }))
  const { options, errors } = ts.convertCompilerOptionsFromJson(compilerOptions, user)
  const host = compilerHost(options)
  const program = ts.createProgram([join(user, 'use.ts')], options, host)
  errors.push(
    ...program.getOptionsDiagnostics(),
    ...program.getSyntacticDiagnostics(),
    ...program.getGlobalDiagnostics()
  )
  for (const file of program.getSourceFiles()) {
    if (!isOfPlatform(file.fileName)) errors.push(...program.getSemanticDiagnostics(file))
  }
  if (errors.length > 0) throw new CheckError(ts.formatDiagnostics(errors, host))
}

function judge(tarball) {
  const tools = join(fetchTools('package-checks', ['publint@0.3.25', '@arethetypeswrong/cli@0.18.6']), 'node_modules')
  runIn(user, process.execPath, [join(tools, 'publint', 'src', 'cli.js'), '--strict', tarball])
  const attw = join(tools, '@arethetypeswrong', 'cli', 'dist', 'index.js')
  runIn(user, process.execPath, [attw, '--profile', 'node16', tarball])
}

function use(tarball) {
  const steps = {
    'quick start by import and by require': () => playQuickStarts(user),
    'varve/server by import and by require': useServer,
    'the S3 client': useBucket,
    'the command varve': () => runIn(user, join(user, 'node_modules', '.bin', 'varve'), ['--version']),
    'stack traces with --enable-source-maps': () => checkStackTraces(user),
    'publint and attw': () => judge(tarball)
  }
  for (const how of compilers) {
    const { type, module, moduleResolution = module } = how
    steps[`TypeScript, ${type}, module ${module}, moduleResolution ${moduleResolution}`] = () => compile(how)
  }
  steps['the adapters by import, by require and from TypeScript'] = useAdapters
  for (const [title, step] of Object.entries(steps)) {
    try {
      step()
    } catch (error) {
      if (!(error instanceof Unreachable)) throw new CheckError(`${title}: ${error.message}`)
      console.log(`smoke: left out: ${title}: ${error.message}`)
      continue
    }
    console.log(`smoke: ok ${title}`)
  }
}

function buildFromSource() {
  const native = join(user, 'node_modules', 'varve', 'native')
  rmSync(join(native, '..', 'prebuilds'), { recursive: true })
  const load = `try { require(${JSON.stringify(join(native, 'index.cjs'))}).about() } catch (error) { console.log(error.message) }`
  const page = runIn(user, process.execPath, ['-e', load])
  const command = /Build it here: (node .*?) \(/.exec(page)?.[1]
  if (!command) throw new CheckError(`the loader does not say how to build: ${page}`)
  const documented = command.replace(`"${join(native, 'build.cjs')}"`, 'node_modules/varve/native/build.cjs')
  if (!readFileSync(inRoot('docs', 'start', 'install.md'), 'utf8').includes(`\n${documented}\n`))
    throw new CheckError(`docs/start/install.md does not say ${documented}`)
  // A user's shell does not have the variables that `npm run` sets.
  runIn(user, '/bin/sh', ['-c', command], { ...process.env, npm_config_node_gyp: undefined })
  console.log(`smoke: ok ${command}`)
}

try {
  const tarball = packPackage(work)
  checkTarball(tarball)
  install(tarball.path)
  if (fromSource) {
    buildFromSource()
    playQuickStarts(user)
  } else use(tarball.path)
} catch (error) {
  if (!(error instanceof CheckError)) throw error
  console.error(`smoke: ${error.message}`)
  process.exitCode = 1
} finally {
  rmSync(work, { recursive: true, force: true })
}
