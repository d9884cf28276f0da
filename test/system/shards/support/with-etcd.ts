// Groups of servers in this process, with real etcd and the command line.
import { rmSync } from 'node:fs'
import { expect } from 'vitest'
import { startEtcd } from '../../../../scripts/support/servers.mjs'
import { run } from '../../../server/cli/support/in-process.ts'
import type { ServedMember, ServedShards } from '../../../server/cluster/shards/support/served-shards.ts'
import { clusterScratch } from '../../../server/support/stalls.ts'
import { atEnd } from '../../../support/cleanup.ts'

export async function etcdOfTest(options: Parameters<typeof startEtcd>[1] = {}) {
  const directory = clusterScratch()
  // Each member of etcd allocates 128 MB for its log.
  atEnd(() => rmSync(directory, { recursive: true }))
  const cluster = await startEtcd(directory, options)
  atEnd(() => cluster.stop())
  return { ...cluster, first: cluster.members[0] as (typeof cluster.members)[number] }
}

export async function requireLogins({
  send
}: {
  send: (path: string, body?: object) => Promise<unknown>
}): Promise<void> {
  for (const name of ['root', 'varve']) {
    await send('auth/user/add', { name, password: 'sécret' })
    await send('auth/role/add', { name })
    await send('auth/user/grant', { user: name, role: name })
  }
  const perm = { permType: 'READWRITE', key: btoa('/varve/'), range_end: btoa('/varve0') }
  await send('auth/role/grant', { name: 'varve', perm })
  await send('auth/enable')
}

export const login = { user: 'varve', password: 'sécret' }
export const cheapHashes = ['--bcrypt-cost', '4']

export const shardsAt = ({ port }: ServedMember, ...args: string[]) =>
  run(['shards', ...args, '--host', '127.0.0.1', '--port', String(port)])

/** Runs a change that has to succeed. */
export async function changeAt(member: ServedMember, ...args: string[]): Promise<void> {
  const { code, stderr } = await shardsAt(member, ...args, '--wait', '600')
  expect(code, stderr).toBe(0)
}

export const addAt = (member: ServedMember, { port, group }: ServedMember): Promise<void> =>
  changeAt(member, 'add', `127.0.0.1:${port}`, '--name', group)

/** Makes the groups shards with equal numbers of slots. */
export async function balance(site: ServedShards, [first = '', ...others]: Iterable<string>): Promise<void> {
  const member = site.member(first)
  await changeAt(member, 'init', '--name', first)
  for (const name of others) await addAt(member, site.member(name))
  await changeAt(member, 'rebalance')
}
