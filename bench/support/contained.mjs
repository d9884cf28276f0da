// Runs the functions of a module in a child process inside a container. The caller stays outside, so it takes none of
// the limited memory, and outlives a kill.

import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { Container, NoContainer } from './container.mjs'
import { isTrial } from './trial.mjs'
import { anonymousBytes } from './usage.mjs'

const program = join(import.meta.dirname, 'contained-process.mjs')
const signals = ['SIGINT', 'SIGTERM']
const sampleMs = 20

/**
 * Calls `use` with a new container, and removes that afterwards. A trial that cannot have one gets undefined.
 *
 * @template T
 * @param {{ memoryBytes: number, directory: string, UsageError: ErrorConstructor }} options
 * @param {(container: Container | undefined) => Promise<T>} use
 */
export async function withContainer({ UsageError, ...limits }, use) {
  let container
  try {
    container = Container.create(limits)
  } catch (error) {
    if (!(error instanceof NoContainer)) throw error
    if (!isTrial()) throw new UsageError(error.message)
    console.log(`${error.message} This trial runs without limits.`)
  }
  try {
    return await use(container)
  } finally {
    container?.close()
  }
}

/** The process has ended during a call. `cause` is 'memory', its signal, or its exit code in words. */
export class Ended extends Error {}

/**
 * @typedef {object} Contained
 * @property {(name: string, argument?: unknown) => Promise<any>} call runs an export of the module; one call at a time
 * @property {() => number} peakBytes the most anonymous memory that the process has had, sampled every 20 ms
 */

/**
 * Calls `use` with a new process for the module, and kills that afterwards.
 *
 * @template T
 * @param {Container | undefined} container
 * @param {URL} module
 * @param {(child: Contained) => Promise<T>} use
 */
export async function withProcess(container, module, use) {
  const [command, ...args] = [...(container?.prefix ?? []), process.execPath, program, module.href]
  const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  const ended = new Promise((resolve) => child.once('exit', (code, signal) => resolve(signal ?? `exit code ${code}`)))
  let peakBytes = 0
  const sample = () => {
    peakBytes = Math.max(peakBytes, anonymousBytes(child.pid))
    return peakBytes
  }
  const sampler = setInterval(sample, sampleMs)
  // An interrupt fails the running call, so that the callers remove their containers and files.
  const kill = () => child.kill('SIGKILL')
  for (const signal of signals) process.on(signal, kill)
  const call = async (name, argument) => {
    const answered = new Promise((resolve) => child.once('message', resolve))
    // A process that cannot be reached has ended, which is reported below.
    child.send({ name, argument }, () => {})
    const answer = await Promise.race([answered, ended])
    if (typeof answer !== 'string') return answer.result
    if (container?.memoryKills() > 0)
      throw new Ended(`The process has run out of memory during "${name}".`, { cause: 'memory' })
    throw new Ended(`The process has ended with ${answer} during "${name}".`, { cause: answer })
  }
  try {
    return await use({ call, peakBytes: sample })
  } finally {
    clearInterval(sampler)
    kill()
    await ended
    for (const signal of signals) process.off(signal, kill)
  }
}
