// Checks a documented command against the program that it starts.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type Command, CommanderError } from 'commander'
import { requestOf } from '../../../../bench/support/request.mjs'
import { createProgram } from '../../../../server/cli/program.ts'
import { withHelpSpeltOut } from '../../../../server/tooling/terminal/help-flags.ts'
import { withFlagsLast } from '../../../../server/tooling/terminal/leading-flags.ts'
import { root } from '../../../support/varve.ts'
import { type Documented, placeholder } from './documented.ts'
import { npmScripts, pathsUnder, textOf } from './shell.ts'

type Fault = string | undefined

/** Programs that are not part of the project. Of their lines, the syntax and the paths into the clone are checked. */
const foreign = new Set([
  ...'cat cd chmod cp echo export kill ls mkdir printf rm set sleep source true umask wait { }'.split(' '),
  // The page on Docker defines the function `empty`.
  ...'for done break empty'.split(' '),
  ...'git openssl redis-cli pnpm yarn bun deno'.split(' '),
  // manual.test.ts runs these against a server.
  ...['nc', 'curl'],
  // They need an engine, an account or a cluster. test/system/deploy and scripts/check-deploy.mjs check their files.
  ...['aws', 'systemctl'],
  ...['docker', 'kubectl', 'terraform'],
  // benchmarks.test.ts runs these.
  ...['g++', 'build/filter_bench']
])
/** Commands of npm itself, and tools of packages. installs.mjs, bundlers.mjs, smoke.mjs and check-scripts.mjs run them. */
const foreignOfNpm = new Set(['install', 'ci', 'init', 'pack', 'publish', 'node-gyp', 'cmake-js', 'esbuild'])

const inClone = /^(\.\/)?(\.ci|bench|deploy|docs|examples|lib|native|scripts|server|test)\/[\w./-]*$/
const incomplete = ['missingArgument', 'optionMissingArgument', 'missingMandatoryOptionValue', 'help']

/** Runs the parser of `varve`, and stops before the action. */
async function varveFault(args: readonly string[], isInline: boolean): Promise<Fault> {
  const silence = (command: Command): void => {
    command.configureOutput({ writeOut: () => {}, writeErr: () => {} })
    command.commands.forEach(silence)
  }
  const program = (await createProgram(withFlagsLast(['node', 'varve', ...args])[2])).hook('preAction', () => {
    throw new CommanderError(0, 'parsed', '')
  })
  silence(program)
  try {
    await program.parseAsync(withFlagsLast(withHelpSpeltOut(program, ['node', 'varve', ...args])))
    return 'runs no command'
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    const kind = error.code.replace('commander.', '')
    const isExcused = incomplete.includes(kind) || (kind === 'invalidArgument' && args.includes(placeholder))
    return error.exitCode === 0 || (isInline && isExcused) ? undefined : error.message
  }
}

function benchFault(args: readonly string[]): Fault {
  try {
    requestOf(args.filter((word) => word !== 'NAME'))
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}

/** A program of the clone. Other tests start each of them; its options must occur in its source. */
async function programFault(path: string, args: readonly string[], isInline: boolean): Promise<Fault> {
  if (path === 'dist/server/cli.js') return await varveFault(args, isInline)
  if (path === 'bench/run.mjs') return benchFault(args)
  // Another path is a program of the reader, as in a tutorial.
  if (!inClone.test(path)) return undefined
  if (!existsSync(join(root, path))) return `there is no ${path}`
  // These two pass their options on: to Docker Compose, and to vitest.
  if (path === 'scripts/docker.mjs' || path === 'scripts/test.mjs') return undefined
  const sources = path === 'scripts/deploy.sh' ? pathsUnder('scripts', /^scripts\/deploy(\/.*)?\.mjs$/) : [path]
  const text = sources.map(textOf).join('\n')
  const unknown = args.map((word) => /^--[\w-]+/.exec(word)?.[0]).find((flag) => flag && !text.includes(flag))
  return unknown && `${path} has no option ${unknown}`
}

async function npmFault([verb = '', ...rest]: readonly string[], isInline: boolean): Promise<Fault> {
  if (foreignOfNpm.has(verb)) return undefined
  const [name = '', ...more] = verb === 'run' ? rest : [verb, ...rest]
  const script = npmScripts[name]
  if (script === undefined) return `package.json has no script ${name}`
  if (verb !== 'run' && name !== 'start' && name !== 'test') return `it must be "npm run ${name}"`
  if (more[0] !== '--' && more.some((word) => word.startsWith('-'))) return 'npm takes options that precede "--" itself'
  const [, path = '', ...own] = script.split(' && ').at(-1)?.split(' ') ?? []
  return await programFault(path, [...own, ...more.filter((word) => word !== '--')], isInline)
}

export async function faultOf(documented: Documented): Promise<Fault> {
  const { words, isInline } = documented
  const missing = words.find((word) => inClone.test(word) && !existsSync(join(root, word)))
  if (missing !== undefined) return `there is no ${missing}`
  const [program = '', ...args] = words[0] === 'npx' ? words.slice(words[1] === '--no-install' ? 2 : 1) : words
  if (program === 'varve') return await varveFault(args, isInline)
  if (program === 'sudo' && !isInline)
    return await faultOf({ ...documented, words: args.slice(args[0] === '-u' ? 2 : 0) })
  if (program === 'npm') return await npmFault(args, isInline)
  if (program === 'node' || program === 'bash') return await programFault(args[0] ?? '', args.slice(1), isInline)
  if (inClone.test(program)) return await programFault(program.replace(/^\.\//, ''), args, isInline)
  // A container or a pod may run varve, too.
  // The page on Kubernetes defines the function `admin` for that, whose "$@" stands for any command with a login.
  if (program === 'admin') return args.length === 0 ? undefined : await varveFault(args, isInline)
  const inner = program === 'kubectl' && args[0] === 'exec' ? args.indexOf('varve', args.indexOf('--')) : -1
  const passed = args.slice(inner + 1).map((word) => (word === '$@' ? 'status' : word))
  if (inner !== -1) return await varveFault(passed, isInline)
  return foreign.has(program) || foreignOfNpm.has(program) ? undefined : `no check knows the program ${program}`
}
