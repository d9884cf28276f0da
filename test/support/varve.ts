// Runs the built program in child processes, with their own ports and directories.
import type { ChildProcess } from 'node:child_process'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { type ServerProcess, serving, spawnVarve } from '../../scripts/support/servers.mjs'
import { atEndOfFile } from './cleanup.ts'
import { withoutLateProgress } from './late-progress.ts'

export const root = join(import.meta.dirname, '../../')

/** Path of the built `varve` program, to be run by Node.js. */
export const program = join(root, 'dist', 'server', 'cli.js')

/** Kills the child after the tests of the file if it is still running. */
export function tracked<C extends ChildProcess>(child: C): C {
  // `kill` does nothing if the child has ended.
  atEndOfFile(() => child.kill('SIGKILL'))
  return child
}

export interface Ended {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

export interface RunOptions {
  /** A program that starts Node.js, with its first arguments. */
  readonly prefix?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly input?: string | Buffer
  readonly cwd?: string
}

/** Runs a Node.js program until it ends. */
export async function runNode(args: readonly string[], options: RunOptions = {}): Promise<Ended> {
  const { env, input, cwd = root, prefix = [] } = options
  const [command = '', ...words] = [...prefix, process.execPath, ...args]
  const child = tracked(spawn(command, words, { cwd, env: { ...process.env, ...env } }))
  const out: Buffer[] = []
  const err: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => out.push(chunk))
  child.stderr.on('data', (chunk: Buffer) => err.push(chunk))
  // Writing to a program that ended without reading its input fails, which is not an error here.
  child.stdin.on('error', () => {})
  child.stdin.end(input ?? '')
  const [code] = (await once(child, 'close')) as [number | null]
  return { code, stdout: Buffer.concat(out).toString(), stderr: Buffer.concat(err).toString() }
}

/** Runs `varve` until it ends. */
export const varve = (args: readonly string[], options: RunOptions = {}): Promise<Ended> =>
  withoutLateProgress(() => runNode([program, ...args], options))

/** Sends a session and returns all output, as `nc` does. */
export async function talk(port: number, session: string): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port })
  let reply = ''
  socket.on('data', (chunk: Buffer) => {
    reply += chunk
  })
  socket.end(session)
  await once(socket, 'close')
  return reply
}

export type RunningServer = Awaited<ReturnType<typeof serving>>

/** Runs `varve serve`, at most until the end of the file. */
export function spawnServer(...args: Parameters<typeof spawnVarve>): ServerProcess {
  const server = spawnVarve(...args)
  atEndOfFile(() => server.end())
  return server
}

/** Resolves when the server is listening. `env` is added to the variables of this process. */
export const startServerProcess = (
  args: readonly string[],
  env: RunOptions['env'] = {},
  cwd?: string
): Promise<RunningServer> => serving(spawnServer(args, { cwd, env: { ...process.env, ...env } }))
