// Peer: another process that has a directory open with the option `shared`.
import { type ChildProcess, execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Database, OpenOptions } from '../../../../lib/index.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'

/** No machine is slow enough to reach this limit. */
export const patient = { shared: true, ownerTimeoutMs: 600_000 } as const

export interface Account {
  readonly uid: number
  readonly groups: readonly number[]
  readonly umask: number
}

interface Answer {
  readonly id: number
  readonly result?: unknown
  readonly error?: { readonly code?: string; readonly message: string }
}

const root = join(import.meta.dirname, '../../../..')

/** Other accounts may have no right to read the clone, and the library loads its parts when it needs them. */
function publicCopy(): string {
  const copy = scratch()
  for (const part of [
    'package.json',
    'dist/lib/index.js',
    'dist/bundles',
    'native/index.cjs',
    'build/Release/varve.node'
  ])
    cpSync(join(root, part), join(copy, part), { recursive: true })
  execFileSync('chmod', ['-R', 'a+rX', copy])
  return copy
}

export class Peer {
  readonly child: ChildProcess
  readonly #exited: Promise<unknown>
  readonly #waiting: ((answer: Omit<Answer, 'id'>) => void)[] = []

  /** `cleanUp` registers the end of the process. */
  static async open(path: string, options: OpenOptions = {}, account?: Account, cleanUp = atEnd): Promise<Peer> {
    const library = pathToFileURL(join(account === undefined ? root : publicCopy(), 'dist/lib/index.js'))
    const peer = new Peer(JSON.stringify({ library, path, options: { ...patient, ...options }, account }))
    cleanUp(() => peer.kill())
    await peer.run(() => undefined)
    return peer
  }

  private constructor(plan: string) {
    this.child = fork(new URL('peer.mjs', import.meta.url), [plan], { execArgv: [] })
    this.child.on('message', (answer: Answer) => this.#waiting[answer.id]?.(answer))
    this.#exited = once(this.child, 'exit').then(() => {
      for (const answer of this.#waiting) answer({ error: { message: 'The process has ended.' } })
    })
  }

  /** The function is sent as text, so it can use only its parameters. `kept` lasts from call to call. */
  run<Result, Argument = undefined>(
    work: (db: Database, kept: Record<string, unknown>, argument: Argument) => Result | Promise<Result>,
    argument?: Argument
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.child.send({ id: this.#waiting.length, code: String(work), argument })
      this.#waiting.push(({ result, error }) =>
        error === undefined ? resolve(result as Result) : reject(Object.assign(new Error(error.message), error))
      )
    })
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL')
    await this.#exited
  }

  /** Resolves when this process knows the successor of an owner. */
  outlive(owner: Peer): Promise<void> {
    return this.run(async (db, _, pid) => {
      while ((db.stats().shared?.ownerPid || pid) === pid) await new Promise((resolve) => setTimeout(resolve, 2))
    }, owner.child.pid)
  }
}
