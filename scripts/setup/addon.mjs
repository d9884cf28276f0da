// Builds the addon with native/build.cjs, and reports the progress.
import { sources, writeUnits } from '../../native/sources.cjs'
import { hasCommand, inRoot, root, toolPath } from '../support/project.mjs'
import { printAbove } from './progress.mjs'
import { runQuietly, SetupError } from './run.mjs'

const isWindows = process.platform === 'win32'
const compilers = process.platform === 'darwin' ? ['c++'] : ['g++', 'clang++', 'c++']

/** Returns the command of the C++ compiler, and throws if a tool is missing. On Windows node-gyp looks for them. */
function findCompiler() {
  if (isWindows) return undefined
  const missing = ['python3', 'make'].filter((tool) => !hasCommand(tool))
  const compiler = process.env.CXX || compilers.find(hasCommand)
  if (!compiler || !hasCommand(compiler.split(' ')[0])) missing.push('a C++ compiler (g++ 12 or newer, or clang++)')
  if (missing.length === 0) return compiler
  const hint = process.platform === 'darwin' ? 'xcode-select --install' : 'apt-get install -y python3 make g++'
  throw new SetupError(`The addon is built from source, and ${missing.join(' and ')} cannot be found. Try: ${hint}`)
}

export async function buildAddon(report) {
  const env = { ...process.env, CXX: findCompiler(), npm_config_node_gyp: toolPath('node-gyp') }
  const total = writeUnits(sources(), inRoot('build', 'units')).length
  let started = 0
  // make names each file when it starts to compile it. MSBuild prints its errors to the standard output.
  const onLine = (line) => {
    if (/\b(error|warning)\b/.test(line)) printAbove(line)
    else if (/^\s*(CXX\(|\w+\.cc$)/.test(line)) report(++started, total)
  }
  if (!(await runQuietly(process.execPath, [inRoot('native', 'build.cjs'), root], { env, onLine }))) {
    const tools = isWindows ? 'Python 3, Visual Studio 2022 or newer with its C++ tools,' : 'C++20 (g++ 12 or newer)'
    throw new SetupError(`The addon did not build; the cause is above. It needs ${tools} and the headers of Node.js.`)
  }
}
