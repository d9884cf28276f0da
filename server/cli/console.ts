// `varve console <dir>`: serves the web console for a data directory. It only reads, and needs no server.

import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { Command } from 'commander'
import { systemClock } from '../base/net/clock.ts'
import { isLoopback } from '../base/net/loopback.ts'
import type { Follower } from '../http/console/directory/follower.ts'
import { parseHost, parsePort } from '../tooling/connection/address.ts'
import { databaseExit } from '../tooling/local/database-errors.ts'
import { keyFor } from '../tooling/local/storage-key.ts'
import { codeOf, exit, exitCodes, messageOf } from '../tooling/terminal/exit.ts'
import { examples, outliveReaders, print, printJson, say } from '../tooling/terminal/output.ts'
import { untilSignal } from './serve/signals.ts'

interface ConsoleFlags {
  readonly host: string
  readonly port: number
  readonly json?: boolean
}

export const consoleCommand = (): Command =>
  new Command('console')
    .description('show a data directory in the browser, read-only, also while a program writes to it')
    .argument('<dir>', 'data directory; for a running server, see "varve console-url"')
    .option('-h, --host <host>', 'address to listen on', parseHost, '127.0.0.1')
    .option('-p, --port <port>', 'port to listen on; 0 selects a free one', parsePort, 0)
    .option('--json', 'print the URL and the directory as one line of JSON')
    .addHelpText('after', examples('varve console ./data', 'varve console ./data --port 9081 --json'))
    .action(async (dir: string, flags: ConsoleFlags) => {
      const follower = await follow(dir)
      try {
        await serve(follower, flags)
      } finally {
        await follower.close()
      }
    })

async function follow(dir: string): Promise<Follower> {
  const { Follower } = await import('../http/console/directory/follower.ts')
  try {
    if (existsSync(dir) && !statSync(dir).isDirectory())
      throw exit(exitCodes.usage, `${dir} is a file. Name a data directory, which has a file CURRENT.`)
    return await Follower.open(dir, systemClock, await keyFor(dir))
  } catch (error) {
    if (codeOf(error) !== 'VARVE_NOT_FOUND') throw databaseExit(error)
    const advice = existsSync(join(dir, 'backups'))
      ? `It holds backups. Restore one with "varve restore ${dir} <target>", and open the target.`
      : 'Name the path that the program passes to open(), or the data directory of a server.'
    throw exit(exitCodes.failed, `${messageOf(error)} ${advice}`)
  }
}

async function serve(follower: Follower, { host, port, json }: ConsoleFlags): Promise<void> {
  const { serveDirectory } = await import('../http/console/directory/serve.ts')
  const onFault = (error: unknown): void => say(`A request has failed: ${(error as Error).stack}`)
  const { url, http } = await serveDirectory(follower, { host, port, onFault }).catch(async (error: unknown) => {
    const { listenFault } = await import('../start/listen.ts')
    const fault = listenFault(codeOf(error), { host, port }, { host: '--host', port: '--port' })
    throw exit(exitCodes.connection, fault ?? messageOf(error))
  })
  const stopped = untilSignal({ info: () => {} })
  outliveReaders()
  if (!isLoopback(host))
    say('Other machines can reach this port, and the URL and the data are not encrypted. An SSH tunnel is safer.')
  if (json) printJson({ url, directory: follower.path })
  else {
    say(`The console shows ${follower.path}, read-only. Anyone who has this URL can read the data. Ctrl-C stops it.`)
    print(url)
  }
  await stopped
  await http.stop()
}
