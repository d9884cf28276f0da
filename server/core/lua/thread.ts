// LuaThread: an interpreter on a worker thread, without a limit of fuel. It does one task at a time, and `stop` ends
// it whatever the script is doing.
import { createRequire } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads'
import { withoutFrames } from '../../../lib/internal/base.ts'
import { ok, type Reply } from '../../base/protocol/reply.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import type { HostRequest, Invocation, Version } from './host.ts'
import type { Compiled } from './interpreter.ts'
import { type SizeLimit, scriptLimitsOf } from './limits.ts'
import { Mailbox, mailboxBytes } from './mailbox.ts'
import { loadModule } from './sandbox.ts'

export type Steps<Result> = Generator<HostRequest | Promise<unknown>, Result, Reply | undefined>

export interface WorkerData {
  readonly port: MessagePort
  readonly memory: SharedArrayBuffer
  readonly heap: SizeLimit
}

/** A task in place of the reply to a command abandons the script. The buffers of `run` are its keys and arguments. */
export type Task = { readonly user: string } & (
  | { readonly source: string; readonly isLibrary: boolean }
  | { readonly run: Pick<Invocation, 'script' | 'version'>; readonly keyCount: number }
)

/** The script waits for the answer to an `awaited` batch of calls (calls.ts), and goes on after a `full` one. */
export const batchKinds = { awaited: 0, full: 1 } as const

/** A number announces a batch. The answer is the number of right guesses, with the next reply as a part in RESP. */
export type Report =
  | (typeof batchKinds)[keyof typeof batchKinds]
  | { readonly type: 'check'; readonly version: Version }
  | Extract<HostRequest, { type: 'log' }>
  /** Without `result`, the part is the reply in RESP. */
  | { readonly type: 'done'; readonly result?: Compiled | Reply }
  | { readonly type: 'failed'; readonly message: string }

/** The main thread blocks for at most this time before it leaves the waiting to the event loop. */
const blockMsMax = 0.5

/**
 * V8 shares the machine code of equal modules between threads while one of them is alive. Without this one, each new
 * thread would compile and optimize the interpreter again.
 */
let keptModule: Promise<unknown> | undefined

const requestOf = (type: 'call' | 'check', words: Buffer[], version: Version): HostRequest => ({
  type,
  name: { buffer: words[0] as Buffer, meaning: undefined },
  args: words.slice(1),
  version
})

export class LuaThread {
  readonly exited: Promise<unknown>
  readonly #worker: Worker
  readonly #mailbox: Mailbox<Task | number, Report>
  #stopReason: unknown

  constructor(heap: SizeLimit = scriptLimitsOf().heap) {
    // The thread reports it if the module cannot be loaded.
    if (keptModule === undefined) keptModule = loadModule('long').catch(() => undefined)
    const { port1, port2 } = new MessageChannel()
    const memory = new SharedArrayBuffer(mailboxBytes)
    this.#mailbox = new Mailbox(memory, port1, 'main')
    this.#worker = new Worker(createRequire(import.meta.url).resolve('#lua/worker.js'), {
      workerData: { port: port2, memory, heap } satisfies WorkerData,
      transferList: [port2],
      execArgv: process.execArgv.filter((flag) => flag === '--enable-source-maps')
    })
    this.#worker.on('error', (error) => this.stop(error))
    this.exited = new Promise((resolve) => this.#worker.once('exit', resolve))
  }

  get isStopped(): boolean {
    return this.#stopReason !== undefined
  }

  compiling(user: string, source: string, isLibrary = false): Steps<Compiled> {
    return this.#perform({ user, source, isLibrary }, [])
  }

  /**
   * Yields the requests of the script, each to be answered with its reply, and promises, each to be awaited. `return`
   * abandons the script. @see Interpreter.run
   */
  run(user: string, { script, keys, args, version }: Invocation): Steps<Reply> {
    return this.#perform({ user, run: { script, version }, keyCount: keys.length }, [...keys, ...args])
  }

  /** Ends the thread. The running task and all later ones throw `reason`. */
  stop(reason: unknown = new Error('The thread for scripts has ended.')): void {
    this.#stopReason ??= withoutFrames(reason)
    this.#mailbox.close()
    void this.#worker.terminate()
  }

  *#perform<Result>(task: Task, words: Buffer[]): Steps<Result> {
    const mailbox = this.#mailbox
    let isComputing = true
    try {
      for (mailbox.send(task, words); ; isComputing = true) {
        while (!this.isStopped && !mailbox.wait(blockMsMax)) yield mailbox.arrival()
        if (this.isStopped) throw this.#stopReason
        const { head, buffers } = mailbox.receive()
        isComputing = head === batchKinds.full
        if (typeof head === 'number') yield* this.#answer(buffers)
        else if (head.type === 'failed') throw new Error(head.message)
        else if (head.type === 'done')
          return (head.result ?? { kind: 'encoded', bytes: buffers[0], count: 1 }) as Result
        else
          mailbox.send(0, [encodeResp([(yield head.type === 'log' ? head : requestOf('check', buffers, 2)) ?? ok], 2)])
      }
    } finally {
      if (isComputing) this.stop()
    }
  }

  *#answer(batch: Buffer[]): Steps<void> {
    const replies: Buffer[] = []
    let rightCount = 0
    for (let at = 0; at < batch.length && replies.length === 0 && !this.isStopped;) {
      const head = batch[at++] as Buffer
      const version = head[0] as Version
      const words = batch.slice(at, at + head.readUInt16LE(1))
      at += words.length
      const reply = encodeResp([(yield requestOf('call', words, version)) as Reply], version)
      if (isGuessIn(head, reply)) rightCount++
      else replies.push(reply)
    }
    this.#mailbox.send(rightCount, replies)
  }
}

function isGuessIn(head: Buffer, reply: Buffer): boolean {
  if (reply.length + 3 !== head.length) return false
  for (let i = 0; i < reply.length; i++) if (reply[i] !== head[3 + i]) return false
  return true
}

/** Takes all steps of a task that needs no commands. */
export async function finish<Result>(steps: Steps<Result>): Promise<Result> {
  for (;;) {
    const { done, value } = steps.next(ok)
    if (done) return value
    await (value instanceof Promise ? value : setImmediate())
  }
}
