// Users beside 0.8.0, in which `+@write` and `+@admin` are whole roles and nothing marks the user of `auth.user`.
import { expect, test } from 'vitest'
import { serving } from '../../../scripts/support/servers.mjs'
import { withSubcommands } from '../../../server/base/protocol/description.ts'
import { commands } from '../../../server/core/commands/table.ts'
import { type Ask, askLines, connectTo } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'
import { program, spawnServer, varve } from '../../support/varve.ts'
import { ClusterProcesses, type Node, withoutElections } from '../cluster/support/nodes.ts'
import { built } from '../released/support/builds.ts'

const { program: released } = await built('0.8.0')
const patiently = { timeout: 60_000 }
const texts = [
  ...['+@write', '+@admin', '+@admin -@admin', '+@keyspace', '+@blocking', '-keys +@write', '+@admin -get'],
  ...['-@all +get', '-@all +subscribe', '-@all +@read', '-@all -@pubsub +@write']
]
const unknownToReleased = ['VARVE.BACKUP TAKEOVER', 'VARVE.CONSOLE']
const requests = withSubcommands(commands)
  .filter(({ name }) => !unknownToReleased.includes(name))
  .map(({ name, arity }) => `${name}${' 1'.repeat(Math.max(0, Math.abs(arity) - name.split(' ').length))}`)

async function allowed(ask: Ask, user: string): Promise<string[]> {
  const replies = await askLines(ask.peer, ...requests.map((request) => `ACL DRYRUN ${user} ${request}`))
  return requests.filter((_, at) => replies[at] === '+OK')
}

async function loggedIn({ port }: { readonly port: number }, login = 'default pw'): Promise<Ask> {
  const ask = await connectTo({ port })
  expect(await ask(`AUTH ${login}`)).toBe('+OK')
  return ask
}

const loginAt = async ({ port }: { readonly port: number }, login: string) =>
  (await connectTo({ port }))(`AUTH ${login}`)

test('users of 0.8.0 keep their rights, and 0.8.0 gives no user more', async () => {
  const args = ['--port', '0', '--data-dir', scratch()]
  const start = (path: string, user = 'default') =>
    serving(spawnServer(args, { program: path, env: { VARVE_AUTH_USER: user, VARVE_AUTH_PASSWORD: 'pw' } }))
  const rights = new Map<string, string[]>()
  {
    await using server = await start(released)
    const ask = await loggedIn(server)
    for (const [i, text] of texts.entries()) {
      expect(await ask(`ACL SETUSER old${i} on ~* &* ${text}`)).toBe('+OK')
      rights.set(`old${i}`, await allowed(ask, `old${i}`))
    }
    expect(rights.get('old0')).toContain('GET 1')
  }
  {
    await using server = await start(program)
    const ask = await loggedIn(server)
    for (const [i, text] of texts.entries()) {
      const listed = new RegExp(`user old${i} (.*?)(?: \\$\\d+ user |$)`).exec(await ask('ACL LIST'))?.[1]
      expect(await ask(`ACL SETUSER copy${i} ${listed}`)).toBe('+OK')
      for (const name of [`old${i}`, `copy${i}`]) expect(await allowed(ask, name), text).toEqual(rights.get(`old${i}`))
      expect(await ask(`ACL SETUSER new${i} on ~* &* ${text}`)).toBe('+OK')
      rights.set(`new${i}`, await allowed(ask, `new${i}`))
    }
  }
  {
    await using server = await start(program, 'root')
    expect(await loginAt(server, 'default pw')).toMatch(/^-WRONGPASS/)
  }
  await using server = await start(released, 'root')
  const ask = await loggedIn(server, 'root pw')
  expect(await loginAt(server, 'default pw')).toMatch(/^-WRONGPASS/)
  for (const [name, meant] of rights) expect(meant, name).toEqual(expect.arrayContaining(await allowed(ask, name)))
})

test('a cluster keeps its users in a rolling upgrade, and takes a new auth.user in a rolling restart', async () => {
  const login = { username: 'ops', password: 'pw' }
  const yaml = 'auth:\n  user: default\n  password: pw\n'
  await using cluster = await ClusterProcesses.start({ ...withoutElections, program: released, yaml, login })
  const setUser = async (line: string): Promise<string[]> =>
    Promise.all(cluster.nodes.map(async (node) => (await loggedIn(node))(`ACL SETUSER ${line}`)))
  await expect.poll(() => setUser('ops on >pw ~* &* +@admin'), patiently).toContain('+OK')
  const restart = async (node: Node): Promise<void> => {
    await cluster.end(node, 'SIGTERM')
    await cluster.restart(node, program)
    await cluster.applied()
  }
  const old = await cluster.leader()
  const followers = cluster.nodes.filter((node) => node !== old)
  for (const node of followers) await restart(node)
  const next = followers[0] as Node
  await expect.poll(async () => (await loggedIn(old))(`FAILOVER TO 127.0.0.1 ${next.port}`), patiently).toBe('+OK')
  await expect.poll(() => cluster.leader(), patiently).toBe(next)
  const atLeader = await loggedIn(next, 'ops pw')
  expect(await atLeader('ACL SETUSER logger on >pw ~* +@write')).toMatch(/cluster version 8/)
  expect(await atLeader('ACL SETUSER waiter on ~* +@blocking')).toBe('+OK')
  const add = ['user', 'add', 'app', '--role', 'write', '--port', String(old.port), '--user', 'ops']
  expect(await varve(add, { env: { VARVE_PASSWORD: 'pw' }, input: 'pw' })).toMatchObject({ code: 0 })
  await cluster.applied()
  const atOld = await loggedIn(old, 'ops pw')
  for (const name of ['ops', 'waiter', 'app']) expect(await allowed(atOld, name)).toEqual(await allowed(atLeader, name))
  expect(await allowed(atOld, 'app')).toEqual(expect.arrayContaining(['GET 1', 'SET 1 1']))
  await restart(old)

  const leader = await cluster.leader()
  for (const node of [...cluster.nodes.filter((each) => each !== leader), leader]) {
    cluster.configure(node, (text) => text.replace('user: default', 'user: root'))
    await restart(node)
  }
  for (const node of cluster.nodes) {
    const ask = await loggedIn(node, 'ops pw')
    await expect.poll(() => ask('ACL LIST'), patiently).toMatch(/user default off .* user ops on .* user root on /)
  }
})
