// A program is a random test bundled with the sources that it imports, which may be patched. It runs in child processes.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join, resolve } from 'node:path'
import { build } from 'rolldown'
import { certificatesOnlyForNpm, ensureScratch, root } from '../../../scripts/support/project.mjs'
import { temporaryDirectory } from '../directory.ts'

/** An exported function that takes `{ seed, steps, seedClass }`, and returns `{ violation }` or a promise of it. */
export interface RandomTest {
  readonly file: string
  readonly exportName: string
  readonly steps?: number
}

export interface Seeds {
  readonly start: number
  readonly end: number
  readonly seedClass: string | undefined
}

export interface Progress {
  readonly seed: number
  readonly hasEnded: boolean
  readonly violation?: { readonly promised: string; readonly sentence: string }
}

export interface Failure {
  readonly seed: number
  readonly reason: string
}

/** A seed that takes this long hangs. No machine is slow enough to reach it. */
const hangMs = 900_000
const stderrLengthMax = 4_000

export class Program implements Disposable {
  readonly #name: string
  readonly #test: RandomTest
  /** It lies inside the project, so that the bundle finds the packages and the `imports` of package.json. */
  readonly #directory = temporaryDirectory(ensureScratch())

  private constructor(name: string, test: RandomTest) {
    this.#name = name
    this.#test = test
  }

  /** `name` is the subject of error messages. `patched` has the texts that replace files, by their absolute paths. */
  static async build(name: string, test: RandomTest, patched = new Map<string, string>()): Promise<Program> {
    const program = new Program(name, test)
    const { output } = await build({
      input: resolve(root, test.file),
      platform: 'node',
      tsconfig: join(root, 'tsconfig.json'),
      transform: { target: 'node26' },
      treeshake: false,
      // This matches all but paths and the helpers of the compiler. A function would be called for every import.
      external: /^(?![./\0]|\w:|@oxc-project\/)/,
      plugins: [{ name: 'patches', load: (path) => patched.get(path) }],
      output: { dir: program.#directory.path, entryFileNames: 'main.js', comments: false }
    }).catch((error: Error) => {
      throw new Error(`${name} does not load: ${error.message}`)
    })
    const bundled = output.flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []))
    const unused = [...patched.keys()].find((path) => !bundled.includes(path))
    if (unused !== undefined) throw new Error(`${name} does not load: ${test.file} does not import ${unused}.`)
    return program
  }

  /** Runs the seeds in one new process, up to the first violation or crash. Throws if it does not load, or hangs. */
  async firstFailure(seeds: Seeds): Promise<Failure | undefined> {
    const argument = JSON.stringify({ ...this.#test, ...seeds, path: join(this.#directory.path, 'main.js') })
    const child = fork(join(import.meta.dirname, 'child.mjs'), [argument], {
      execArgv: [],
      env: { ...process.env, ...certificatesOnlyForNpm },
      stdio: ['ignore', 'ignore', 'pipe', 'ipc']
    })
    const timer = setTimeout(() => child.kill('SIGKILL'), hangMs)
    let progress: Progress | undefined
    let stderr = ''
    child.on('message', (message: Progress) => {
      progress = message
      timer.refresh()
    })
    child.stderr?.on('data', (chunk) => {
      stderr = `${stderr}${chunk}`.slice(-stderrLengthMax)
    })
    const [code, signal] = await once(child, 'close').finally(() => clearTimeout(timer))

    if (progress === undefined) throw new Error(`${this.#name} does not load: ${stderr}`)
    const { seed, hasEnded, violation } = progress
    if (child.killed) throw new Error(`${this.#name} hangs at seed ${seed}.`)
    if (violation !== undefined) return { seed, reason: `Violated: ${violation.promised}. ${violation.sentence}` }
    if (hasEnded && code === 0) return undefined
    return { seed, reason: `The process ended with ${signal ?? `exit code ${code}`}.\n${stderr}` }
  }

  [Symbol.dispose](): void {
    this.#directory[Symbol.dispose]()
  }
}
