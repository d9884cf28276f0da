// The commands for keys, users and functions against any member of a sharded cluster.
import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, test } from 'vitest'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run as inProcess } from '../../server/cli/support/in-process.ts'
import { ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { program, tracked, varve } from '../../support/varve.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

const library = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)\n"

const at =
  ({ port }: { port: number }, ...flags: string[]) =>
  async (line: string, input = '', expected = 0) => {
    const args = [...line.split(' '), '--port', String(port), ...flags]
    const { code, stdout, stderr } = await inProcess(args, { input, env: { VARVE_PASSWORD: 'secret' } })
    expect(code, `${line}: ${stdout}${stderr}`).toBe(expected)
    return stdout
  }

test('keys, at a follower', async () => {
  const site = await ServedShards.start({ a: 2, b: 1 })
  await site.move('a', 'b', [[0, 8191]])
  const run = at(site.member('a', 2), '--db', '2')
  await run('set a 1')
  // A process ends only if it has closed its connections to both shards.
  expect(await varve(['set', 'b', '2', '--db', '2', '--port', String(site.member('a', 2).port)])).toMatchObject({
    code: 0
  })
  const shell = await run('shell', 'SET c 3\nMULTI\nSET d 4\nEXEC\nGET b\n')
  expect(shell).toMatch(/^OK\nOK\nQUEUED\n.*OK\n"2"\n$/)
  expect(await run('get c')).toBe('3\n')
  await run('del c')
  expect((await run('bench -c 2 -n 8 -r 8 --json')).trim().split('\n')).toHaveLength(5)
  expect(await run('scan --reverse')).toBe('d\t4\nb\t2\na\t1\n')
  expect(JSON.parse(await run('status --json'))).toMatchObject({ shard: 'a', slots: 8_192 })
})

test('the shell subscribes to a shard channel at its owner', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await site.move('a', 'b', [[0, 8191]])
  using shell = tracked(spawn(process.execPath, [program, 'shell', '--json', '--port', String(site.member('a').port)]))
  const lines = createInterface(shell.stdout)[Symbol.asyncIterator]()
  shell.stdin.end('SSUBSCRIBE b\n')
  expect((await lines.next()).value).toBe('["ssubscribe","b",1]')
  await at(site.member('a'))('shell', 'SPUBLISH b hello\n')
  expect((await lines.next()).value).toBe('["smessage","b","hello"]')
})

test('users and functions reach all shards, also after a partial failure', async () => {
  const site = await ServedShards.start({ a: 2, b: 1 })
  expect(await at(site.member('a', 2))('user add root --role admin', 'secret\n')).toMatch(/^a: done\nb: done\n/)
  await site.caughtUp('a')
  const run = at(site.member('a', 2), '--user', 'root')
  await site.member('b').stop()
  expect(await run('user add ann', 'hers\n', 3)).toMatch(/^a: done\nb: .*Nothing listens/)
  await site.member('b').start()
  await site.caughtUp('a')
  expect(await run('user list')).toMatch(/^ann .*\(only in a\)\nroot [^(]*$/)
  expect(await run('user del ann')).toBe('a: done\nb: nothing to do\nann is removed\n')
  using directory = temporaryDirectory()
  const file = join(directory.path, 'lib.lua')
  writeFileSync(file, `\ufeff${library.replaceAll('\n', '\r\n')}`)
  await at(site.member('b'), '--user', 'root', file)('function load')
  expect(await run('function list')).toMatch(/^lib \w{12} seven\n$/)
  expect(await run('function delete lib')).toBe('a: done\nb: done\nlib is removed\n')
})

test('a new password gives a shard that lacks the user the permissions of the others', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await at(site.member('a'))('user add root --role admin', 'secret\n')
  const run = at(site.member('b'), '--user', 'root')
  const users = { ann: 'on ~app:* %R~x &news:* +@read +@write -del', bob: 'off -@all +get', eve: 'on ~e:* +@read' }
  for (const [name, rules] of Object.entries(users)) await run('shell', `ACL SETUSER ${name} >old ${rules}\n`)
  const before = await run('user list')
  expect(before.match(/only in b/g)).toHaveLength(3)
  for (const name of Object.keys(users)) await run(`user add ${name}`, 'new\n')
  expect(await run('user list')).toBe(before.replaceAll('  (only in b)', ''))
})

test('imported users reach all shards, also after a partial failure', async () => {
  const site = await ServedShards.start({ a: 1, b: 1 })
  await at(site.member('a'))('user add root --role admin', 'secret\n')
  const run = at(site.member('a'), '--user', 'root')
  const line = `user ann on #${createHash('sha256').update('secret').digest('hex')} ~* +@all\n`
  await site.member('b').stop()
  expect(await run('import - --users', line, 3)).toMatch(/^a: done\nb: .*Nothing listens/)
  await site.member('b').start()
  expect(await run('import - --users', line)).toMatch(/^a: nothing to do\nb: done\n1 user imported/)
  expect(await at(site.member('b'), '--user', 'ann')('user list')).toMatch(/^ann [^(]*\nroot [^(]*$/)
})

test('a member with an old map leads to all shards, and a shard that needs a login says so', async () => {
  const site = await ServedShards.unsharded({ a: 1, b: 1, c: 1 })
  await site.leader('a').shards.found('a')
  await site.add('b', 'a')
  await site.agreed()
  await site.leader('b').shards.leave()
  await until(() => site.member('a').map.shards.length === 1)
  await site.add('c', 'a')
  await site.agreed()
  const add = () =>
    inProcess(['user', 'add', 'root', '--role', 'admin', '--port', String(site.member('b').port)], {
      input: 'secret\n'
    })
  expect((await add()).stdout).toMatch(/^a: done\nc: done\n/)
  expect((await add()).stdout).toMatch(/^a: .*--user/)
})

test.runIf(skipUnless(...needsEtcd))('an added shard gets the users and functions', async () => {
  await using shards = await ShardProcesses.start({ groups: { a: 1, b: 1 } })
  const login = (name: string, user?: string) =>
    Wire.connect({ host: '127.0.0.1', port: shards.node(name).port, user, password: user && 'secret' })
  const add = (wire: Wire, name: string, ...rules: string[]) =>
    wire.call('ACL', 'SETUSER', name, 'on', '>secret', '~*', '+@all', ...rules)
  for (const name of ['a', 'b']) {
    await using wire = await login(name)
    if (name === 'a') await wire.call('FUNCTION', 'LOAD', library)
    await add(wire, 'root')
    await wire.call('AUTH', 'root', 'secret')
    await add(wire, `of-${name}`, '-acl|setuser')
    for (const json of ['{', '[]', '[null]'])
      await expect(wire.call('VARVE.SHARDS', 'SETUSERS', json)).rejects.toThrow()
  }
  const run = at(shards.node('a'), '--user', 'root')
  await run('shards init')
  await run(`shards add 127.0.0.1:${shards.node('b').port}`)
  await using copied = await login('b', 'of-a')
  expect(await copied.call('FCALL', 'seven', 0)).toBe(7)
  expect(String(await copied.call('ACL', 'USERS'))).toBe('of-a,root')
  await expect(copied.call('VARVE.SHARDS', 'GETUSERS')).rejects.toMatchObject({ word: 'NOPERM' })
})
