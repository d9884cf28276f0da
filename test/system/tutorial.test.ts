// Follows the tutorial as its reader does, with the built package. Only the ports are other ones. A block of `js` or
// `yaml` is a file, a block of `sh` starts servers, and a block of `console` has commands with their output. The
// sentence "Press Ctrl-C in the terminal of `<file>`" stops a server.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { steadyPorts } from '../../scripts/support/ports.mjs'
import { Client } from '../../server/client/index.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { pageAt, tutorialPath } from '../support/pages.ts'
import { type Ended, program, type RunningServer, root, runNode, startServerProcess } from '../support/varve.ts'

const portsOfPage = [9000, 9001, 9002, 9100, 9101, 9102]
const noLeader = /code: 'NO_LEADER'|The leader has not answered|This member lags/

/** The folder of the reader, and the servers that run in other terminals. */
class Reader {
  readonly #folder: string
  /** By the names of their configuration files. */
  readonly #servers = new Map<string, RunningServer>()

  constructor(folder: string) {
    this.#folder = folder
    mkdirSync(join(folder, 'node_modules'))
    symlinkSync(root, join(folder, 'node_modules', 'varve'), 'junction')
  }

  save(block: string): void {
    const name = /^(?:\/\/|#) (\w+\.\w+)\n/.exec(block)?.[1]
    if (name === undefined) throw new Error(`This block does not begin with the name of its file:\n${block}`)
    writeFileSync(join(this.#folder, name), block)
  }

  /** Starts all servers of the block at once, because the members of a new cluster wait for each other. */
  async serve(block: string): Promise<void> {
    const lines = block.trimEnd().split('\n')
    await Promise.all(
      lines.map(async (line) => {
        const file = /^npx --no-install varve serve -f (\S+)$/.exec(line)?.[1]
        if (file === undefined) throw new Error(`This line starts no server: ${line}`)
        this.#servers.set(file, await startServerProcess(['-f', file], {}, this.#folder))
      })
    )
    await this.#settle()
  }

  async stop(file: string): Promise<void> {
    expect(await this.#servers.get(file)?.end('SIGINT')).toEqual([0, null])
    this.#servers.delete(file)
    await this.#settle()
  }

  async type(block: string): Promise<void> {
    for (const step of block.split(/^\$ /m).slice(1)) {
      const [line = '', ...printed] = step.split('\n')
      expect({ line, ...(await this.#run(line)) }).toEqual({ line, code: 0, stdout: printed.join('\n'), stderr: '' })
    }
  }

  /** A busy machine can cause an election at any time. A command that it has refused wrote nothing, and runs again. */
  async #run(line: string): Promise<Ended> {
    expect(line).toMatch(/^(node|npx --no-install varve) /)
    const [first, ...words] = line.split(' ')
    const args = first === 'node' ? words : [program, ...words.slice(2)]
    for (;;) {
      const ended = await runNode(args, { cwd: this.#folder })
      if (ended.code === 0 || !noLeader.test(ended.stderr)) return ended
    }
  }

  /** Waits until every server answers a read, so that no command has to outlast an election or a snapshot. */
  async #settle(): Promise<void> {
    for (const { port } of this.#servers.values()) {
      const client = await Client.connect({ host: '127.0.0.1', port })
      while ((await client.has('any').catch(() => undefined)) === undefined) await sleep(20)
      await client.close()
    }
  }

  async close(): Promise<void> {
    for (const server of this.#servers.values()) await server[Symbol.asyncDispose]()
  }
}

test('the tutorial takes an application from the library to a server and to a cluster', async () => {
  using directory = temporaryDirectory()
  const ports = await steadyPorts(portsOfPage.length)
  const page = pageAt(tutorialPath).replace(/\b9[01]0[0-2]\b/g, (port) => `${ports[portsOfPage.indexOf(Number(port))]}`)
  const steps = [...page.matchAll(/^```(\w*)\n([\s\S]*?)^```|Press Ctrl-C in the terminal of `(\S+)`/gm)]
  expect(new Set(steps.map(([, language = 'stop']) => language))).toEqual(
    new Set(['js', 'yaml', 'sh', 'console', 'stop'])
  )
  const reader = new Reader(directory.path)
  try {
    for (const [, language, block = '', stopped] of steps) {
      if (stopped !== undefined) await reader.stop(stopped)
      else if (language === 'sh') await reader.serve(block)
      else if (language === 'console') await reader.type(block)
      else reader.save(block)
    }
  } finally {
    await reader.close()
  }
})
