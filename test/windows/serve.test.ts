// `varve serve` on Windows, where processes cannot send signals: a regular stop, and recovery after the process was killed.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { Client } from '../../server/client/index.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { needsWindows, skipUnless } from '../support/skip.ts'
import { program, startServerProcess, tracked, varve } from '../support/varve.ts'

const directory = temporaryDirectory()

// On Windows Node.js emits these signals for events of the console. Here a line on stdin emits them.
const console = `data:text/javascript,process.stdin.once('data',(name)=>process.emit(String(name),String(name)))`

async function stopped(signal: string, dataDir: string): Promise<{ code: unknown; output: string }> {
  const args = ['--import', console, program, 'serve', '--port', '0', '--data-dir', dataDir]
  const child = tracked(spawn(process.execPath, args))
  let output = ''
  child.stdout.on('data', (text: Buffer) => {
    output += text
  })
  while (!output.includes('Ctrl-C')) await once(child.stdout, 'data')
  child.stdin.end(signal)
  const [code] = await once(child, 'close')
  return { code, output }
}

describe.runIf(skipUnless(...needsWindows))('on Windows', () => {
  test.each(['SIGINT', 'SIGBREAK', 'SIGHUP'])('%s ends the server with 0', async (signal) => {
    const { code, output } = await stopped(signal, `${directory.path}\\${signal}`)
    expect(output).toContain('varve has stopped')
    expect(code).toBe(0)
  })

  test('acknowledged writes survive a kill of the process', async () => {
    const args = ['--port', '0', '--data-dir', `${directory.path}\\hard`]
    for (let round = 0; round < 3; round++) {
      await using server = await startServerProcess(args)
      const client = await Client.connect({ host: '127.0.0.1', port: server.port })
      for (let earlier = 0; earlier < round; earlier++)
        expect(await client.get(`round ${earlier}`)).toBe('v'.repeat(5_000))
      await client.put(`round ${round}`, 'v'.repeat(5_000))
      await client.close()
    }
  })

  test('commands reach the server, and a second server is refused', async () => {
    const dataDir = `${directory.path}\\commands`
    await using server = await startServerProcess(['--port', '0', '--data-dir', dataDir])
    const port = ['--port', String(server.port)]
    expect(await varve(['set', 'schlüssel', 'wert', ...port])).toMatchObject({ code: 0 })
    expect(await varve(['get', 'schlüssel', ...port])).toMatchObject({ code: 0, stdout: 'wert\n' })
    const second = await varve(['serve', '--port', '0', '--data-dir', dataDir])
    expect(second.code).toBe(3)
    expect(second.stderr).toContain('open already')
  })
})
