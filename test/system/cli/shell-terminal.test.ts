// Tests `varve shell` on a terminal, which the tool `script` provides: prompt, completion, history and exit.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { type LocalServer, startServer } from '../../server/cli/support/local-server.ts'
import { served } from '../../server/start/support.ts'
import { scratch } from '../../support/directory.ts'
import { hasCommand, isLinux, skipUnless } from '../../support/skip.ts'
import { program, tracked } from '../../support/varve.ts'

let server: LocalServer

beforeAll(async () => {
  server = await startServer()
})

afterAll(() => server[Symbol.asyncDispose]())

/** Runs a program on its own terminal. */
class Terminal {
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown[]>
  #output = ''
  #seen = 0
  #wake = () => {}

  constructor(args: readonly string[], env: Readonly<Record<string, string>>) {
    const command = [process.execPath, program, ...args].map((word) => `'${word}'`).join(' ')
    this.#child = tracked(
      spawn('script', ['--quiet', '--return', '--flush', '--command', command, '/dev/null'], {
        env: { ...process.env, TERM: 'xterm', NO_COLOR: '1', ...env }
      })
    )
    this.#ended = once(this.#child, 'close')
    this.#child.stdout?.on('data', (chunk: Buffer) => {
      this.#output += chunk
      this.#wake()
    })
  }

  type(keys: string): void {
    this.#child.stdin?.write(keys)
  }

  /** Resolves when `text` appears after the last text that was waited for. */
  async until(text: string): Promise<void> {
    for (;;) {
      const at = this.#output.indexOf(text, this.#seen)
      if (at !== -1) {
        this.#seen = at + text.length
        return
      }
      await Promise.race([
        new Promise<void>((resolve) => {
          this.#wake = resolve
        }),
        this.#ended.then(() => Promise.reject(new Error(`it ended without ${text}: ${this.#output}`)))
      ])
    }
  }

  /** The exit code. */
  async ended(): Promise<unknown> {
    const [code] = await this.#ended
    return code
  }
}

const tab = '\t'
const up = '\x1b[A'
const controlC = '\x03'
const controlD = '\x04'

describe.runIf(skipUnless('the shell on a terminal', isLinux && hasCommand('script'), 'needs script of util-linux'))(
  'on a terminal',
  () => {
    const historyOf = (name: string) => join(server.directory, `${name}.history`)
    const open = (name: string) =>
      new Terminal(['shell', '--port', String(server.port)], {
        XDG_CONFIG_HOME: join(server.directory, 'config'),
        VARVE_HISTORY_FILE: historyOf(name)
      })

    test('has a prompt, completion and history, and ends with Ctrl-D', async () => {
      const terminal = open('first')
      const prompt = `127.0.0.1:${server.port}> `
      await terminal.until('help lists the commands, exit or Ctrl-D ends')
      await terminal.until(prompt)
      terminal.type('append word ab\r')
      await terminal.until('(integer) 2')
      await terminal.until(prompt)
      terminal.type(`${up}\r`)
      await terminal.until('(integer) 4')
      await terminal.until(prompt)
      terminal.type(`strle${tab}`)
      await terminal.until('strlen')
      terminal.type(' word\r')
      await terminal.until('(integer) 4')
      await terminal.until(prompt)
      terminal.type(controlD)
      expect(await terminal.ended()).toBe(0)
    })

    test('saves no history with an encrypted server', { tags: 'long' }, async () => {
      const [state, storage] = [scratch(), { encryption_key: '1a'.repeat(32) }]
      const { port } = await served({ temporary: true, port: 0, config: { storage } })
      const terminal = new Terminal(['shell', '--port', String(port)], {
        XDG_CONFIG_HOME: state,
        XDG_STATE_HOME: state
      })
      await terminal.until('> ')
      terminal.type('append word ab\r')
      await terminal.until('(integer) 2')
      await terminal.until('> ')
      terminal.type(controlD)
      expect([await terminal.ended(), readdirSync(state)]).toEqual([0, []])
    })

    test('shows the database and a transaction in its prompt, and prints INFO as text', async () => {
      const terminal = open('prompt')
      await terminal.until('> ')
      for (const [line, shown] of [
        ['select 3', `${server.port}[3]> `],
        ['multi', '[3](TX)> '],
        ['exec', '(empty array)'],
        ['info cpu', '# CPU\r\nused_cpu_sys:'],
        ['select 0', `${server.port}> `]
      ] as const) {
        terminal.type(`${line}\r`)
        await terminal.until(shown)
      }
      terminal.type(controlD)
      expect(await terminal.ended()).toBe(0)
    })

    test('prints the messages of a subscription until Ctrl-C, and then goes on', async () => {
      const terminal = open('subscriber')
      await terminal.until('> ')
      terminal.type('subscribe news\r')
      await terminal.until('3) (integer) 1')
      await using wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
      await wire.call('PUBLISH', 'news', 'hello')
      await terminal.until('1) "message"\r\n2) "news"\r\n3) "hello"')
      terminal.type(controlC)
      await terminal.until('> ')
      terminal.type('monitor\r')
      await terminal.until('OK')
      await wire.call('GET', 'watched')
      await terminal.until('"GET" "watched"')
      terminal.type(controlD)
      expect(await terminal.ended()).toBe(0)
    })

    test('keeps the history between sessions', async () => {
      const first = open('second')
      await first.until('> ')
      first.type('set kept 1\r')
      await first.until('OK')
      first.type('exit\r')
      expect(await first.ended()).toBe(0)
      const second = open('second')
      await second.until('> ')
      // The newest line is `exit`.
      second.type(`${up}${up}\r`)
      await second.until('set kept 1')
      await second.until('OK')
      second.type(controlD)
      expect(await second.ended()).toBe(0)
      expect(readFileSync(historyOf('second'), 'utf8')).toContain('set kept 1')
    })
  }
)
