// The server that a unit runs against: varve of this checkout or redis-server, on a loopback port.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inRoot } from '../support/project.mjs'

const startMsMax = 60_000

export class TestedServer {
  #kind
  #directory
  #child

  /**
   * @param {'varve' | 'redis'} kind
   * @param {number} port
   * @param {string} directory
   */
  constructor(kind, port, directory) {
    this.#kind = kind
    this.port = port
    this.#directory = directory
  }

  /** Kills the server if it runs, and starts it on the same data. */
  async start() {
    await this.stop()
    const logPath = join(this.#directory, 'server.log')
    const log = openSync(logPath, 'a')
    const [command, ...args] = this.#commandLine()
    // The user's own configuration must not apply.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('VARVE_'))
    const env = {
      ...Object.fromEntries(inherited),
      XDG_CONFIG_HOME: this.#directory,
      XDG_STATE_HOME: this.#directory,
      LC_ALL: 'C'
    }
    this.#child = spawn(command, args, { cwd: this.#directory, env, stdio: ['ignore', log, log] })
    closeSync(log)
    for (const endMs = Date.now() + startMsMax; !/^(\+PONG|-NOAUTH)/.test(await this.ask('PING')); await sleep(20)) {
      if (!this.isRunning || Date.now() > endMs)
        throw new Error(`The server did not start. Its log:\n${readFileSync(logPath, 'utf8')}`)
    }
    if (this.#kind === 'redis') return
    // Redis does not limit the time of a script.
    await this.ask('CONFIG', 'SET', 'script-timeout', '3600000')
    // Tests give a script 200 ms to start. The first short run and the first long run each load an interpreter.
    await this.ask('EVAL', 'for i = 1, 1e6 do end', '0')
  }

  /** Starts it again without its data and its users. */
  async wipe() {
    await this.stop()
    rmSync(join(this.#directory, 'data'), { recursive: true, force: true })
    await this.start()
  }

  get isRunning() {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }

  kill() {
    this.#child?.kill('SIGKILL')
  }

  async stop() {
    if (!this.isRunning) return
    this.kill()
    await once(this.#child, 'exit')
  }

  /** The beginning of the reply; undefined if the connection fails. */
  ask(...words) {
    return new Promise((resolve) => {
      const socket = connect(this.port, '127.0.0.1')
      socket.write(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`)
      socket.on('data', (bytes) => {
        resolve(String(bytes).trim())
        socket.destroy()
      })
      socket.on('error', () => {}).on('close', () => resolve(undefined))
    })
  }

  #commandLine() {
    const port = ['--port', String(this.port)]
    if (this.#kind === 'redis')
      return ['redis-server', ...port, '--bind', '127.0.0.1', '--save', '', '--enable-debug-command', 'local']
    const options = ['--host', '127.0.0.1', ...port, '--http-port', '0', '--data-dir', join(this.#directory, 'data')]
    return [process.execPath, inRoot('dist', 'server', 'cli.js'), 'serve', ...options]
  }
}
