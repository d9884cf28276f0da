// `varve ping`: checks that a server answers; with `--file` also that it is ready.
import { Command, Option } from 'commander'
import { addClientFlags, type ClientFlags, targetOf, withTarget } from '../tooling/connection/address.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'

interface PingFlags extends ClientFlags {
  readonly file?: string
}

const fileOption = new Option(
  '-f, --file <config.yaml>',
  'check the server that this configuration file starts on this machine, and whether it is ready; environment variables override the file'
).conflicts(['host', 'port', 'socket', 'url', 'db', 'user', 'tls', 'ca', 'cert', 'key'])

export const pingCommand = (): Command =>
  addClientFlags(new Command('ping'))
    .description('check that a server answers')
    .addOption(fileOption)
    .addHelpText(
      'after',
      examples(
        'varve ping',
        'varve ping --host 10.0.1.10 --port 9000 --json',
        'varve ping -f examples/config/production.yaml   # health check: uses port and TLS of the file, and /readyz if http.port is set'
      )
    )
    .action(async ({ file, ...flags }: PingFlags) => {
      const { ownServer, targetOfEnvironment } = await import('../tooling/connection/own-server.ts')
      const own = file === undefined ? undefined : await ownServer(file)
      const target = own?.target ?? (await targetOfEnvironment(flags)) ?? (await targetOf(flags))
      await withTarget(target, async (client) => {
        const start = performance.now()
        const asksForLogin = await client.call('PING').then(() => false, requiresLogin)
        const ms = Math.round((performance.now() - start) * 1000) / 1000
        await own?.expectReady()
        if (flags.json) printJson({ ok: true, ms, ...(asksForLogin ? { asksForLogin } : {}) })
        else print(`PONG (${ms} ms${asksForLogin ? ', asks for a login' : ''})`)
      })
    })

/** A server that asks for a login is up: health checks need no password. */
function requiresLogin(error: unknown): true {
  if (error instanceof Error && 'word' in error && error.word === 'NOAUTH') return true
  throw error
}
