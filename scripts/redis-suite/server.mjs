// The server that a unit runs against: varve of this checkout or redis-server, on a loopback port.

import { rmSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ServerProcess, spawnVarve } from '../support/servers.mjs'

const startMsMax = 60_000

export class TestedServer {
  #kind
  #directory
  #process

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
    // The user's own configuration must not apply.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('VARVE_'))
    const env = {
      ...Object.fromEntries(inherited),
      XDG_CONFIG_HOME: this.#directory,
      XDG_STATE_HOME: this.#directory,
      LC_ALL: 'C'
    }
    this.#process = this.#spawn({ cwd: this.#directory, env, logFile: join(this.#directory, 'server.log') })
    for (const endMs = Date.now() + startMsMax; !/^(\+PONG|-NOAUTH)/.test(await this.ask('PING')); await sleep(20)) {
      if (!this.isRunning || Date.now() > endMs)
        throw new Error(`The server did not start. Its log:\n${this.#process.output}`)
    }
    if (this.#kind === 'redis') return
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
    return this.#process?.isRunning === true
  }

  kill() {
    this.#process?.signal('SIGKILL')
  }

  async stop() {
    await this.#process?.end()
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

  #spawn(options) {
    const port = ['--port', String(this.port)]
    if (this.#kind === 'redis') {
      const flags = ['--bind', '127.0.0.1', '--save', '', '--enable-debug-command', 'local']
      return new ServerProcess(['redis-server', ...port, ...flags], options)
    }
    const flags = ['--host', '127.0.0.1', '--http-port', '0', '--data-dir', join(this.#directory, 'data')]
    return spawnVarve([...port, ...flags], options)
  }
}
