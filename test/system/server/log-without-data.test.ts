// The output of a server has no key, value or password, whatever its clients send.
import { expect, test } from 'vitest'
import { serving } from '../../../scripts/support/servers.mjs'
import { withSubcommands } from '../../../server/base/protocol/description.ts'
import { commands } from '../../../server/core/commands/table.ts'
import { connectTo } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'
import { spawnServer } from '../../support/varve.ts'

const patiently = { timeout: 60_000 }

test('failed builds of indexes, refused commands, scripts and logins leave no data in the log', async () => {
  const args = ['--port', '0', '--data-dir', scratch(), '--log-level', 'debug']
  await using server = await serving(spawnServer(args))
  const ask = await connectTo({ port: server.port })
  await ask('CONFIG SET slowlog-log-slower-than 0')
  for (const key of ['marked1', 'marked2'])
    await ask(`SET ${key} {"object":{"marked":1},"same":"marked","vector":"marked","number":987654321012}`)
  await ask('VARVE.INDEX CREATE object')
  const failures = () => server.output.split('work in the background failed').length - 1
  for (const declaration of ['same UNIQUE', 'number UNIQUE']) {
    const before = failures()
    expect(await ask(`VARVE.INDEX CREATE ${declaration}`)).not.toMatch(/^-/)
    await expect.poll(failures, patiently).toBeGreaterThan(before)
  }
  // The operator finds the entry there.
  expect(await ask('VARVE.INDEX LIST')).toContain('marked1')
  const onData = withSubcommands(commands).filter(
    ({ flags }) =>
      (flags.includes('read') || flags.includes('write')) && !flags.includes('admin') && !flags.includes('blocking')
  )
  for (const { name, arity } of onData) {
    const count = Math.max(0, Math.abs(arity) - name.split(' ').length)
    // The name of an index is no data.
    if (!/INDEX|CREATE/.test(name)) await ask(`${name}${' marked1'.repeat(count)}`)
  }
  await ask('EVAL', "error(KEYS[1] .. redis.call('type', KEYS[1]).ok)", 1, 'marked1')
  for (const request of ['marked marked', 'ACL SETUSER root on >marked ~* &* +@all', 'AUTH root marked2'])
    await ask(request)
  await server.end('SIGTERM')
  expect(server.output).toContain('a slow command')
  expect(server.output).not.toMatch(/marked|987654321012/)
})
