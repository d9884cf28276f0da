// Numbered databases and the report of changes, on a stand-alone store and on the members of a cluster.
import { describe, expect, test } from 'vitest'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import type { Change } from '../../../../server/core/store/changes.ts'
import type { Store } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { Members } from '../../cluster/support/members.ts'
import { randomOf } from '../../support/random.ts'
import { atEnd, databaseStore } from '../../support/served.ts'

const seed = seedOf('databases')
const key = Buffer.from('k')
const used = [0, 1, 2, 15]

const put = (store: Store, database: number, value: string) =>
  store.write([{ type: 'put', database, key, value: Buffer.from(value) }])
const flush = (store: Store, database: number) => store.write([{ type: 'deleteRange', database, range: {} }])
const swap = (store: Store, one: number, other: number) =>
  store.decide({ keys: [], decide: (view) => view.workspace.swap(one, other) })
const contents = (store: Store) =>
  Promise.all(used.map(async (database) => (await store.getEntries([key], database))[0]?.value.toString()))

async function standAlone() {
  const path = scratch()
  const store = await databaseStore(path)
  return { writer: store, reader: store, restart: () => store.close().then(() => databaseStore(path)) }
}

async function cluster() {
  const members = await Members.start(3, seed)
  atEnd(async () => {
    await members.close()
    expect(members.failures).toEqual([])
  })
  const writer = await members.elected()
  const restart = async () => {
    for (const node of members.nodes) await members.down(node)
    for (const node of members.nodes) await members.up(node)
    return members.elected()
  }
  return { writer, reader: members.nodes.find(({ store }) => store !== writer)?.store as ClusterMember, restart }
}

describe.each([
  ['stand-alone', standAlone],
  ['cluster', cluster]
])('%s', (_, start) => {
  test('concurrent writes, decisions and swaps take effect in the order of their calls', async () => {
    const { writer, reader } = await start()
    const random = randomOf(seed)
    const model: (string | undefined)[] = []
    const calls: Promise<unknown>[] = []
    for (let i = 0; i < 400; i++) {
      const [database, other, kind] = [random.pick(used), random.pick(used), random.below(9)]
      const before = model[database]
      if (kind < 3) {
        model[database] = kind === 0 ? undefined : String(i)
        calls.push(kind === 0 ? flush(writer, database) : put(writer, database, String(i)))
      } else if (kind === 3) {
        model[database] = model[other]
        model[other] = before
        calls.push(swap(writer, database, other))
      } else if (kind < 7) {
        const seen = writer.decide({ keys: [key], database, decide: (view) => view.get(key)?.value.toString() })
        calls.push(seen.then((value) => expect(value).toBe(before)))
      } else await new Promise(setImmediate)
    }
    await Promise.all(calls)
    expect(await contents(reader)).toEqual(used.map((database) => model[database]))
  })

  test('databases and swaps survive a restart', async () => {
    const { writer, restart } = await start()
    await flush(writer, 2)
    await Promise.all([put(writer, 0, 'zero'), put(writer, 1, 'one'), swap(writer, 0, 1)])
    const store = await restart()
    await put(store, 15, 'new')
    expect(await contents(store)).toEqual(['one', 'zero', undefined, 'new'])
    expect(store.database.spaces()).toEqual(['redis-db1', 'redis-db15'])
  })

  test('changes name the database that a key has after a swap', async () => {
    const { writer, reader } = await start()
    const changes: Change[] = []
    reader.changes.listen((some) => changes.push(...some))
    await swap(writer, 0, 2)
    await contents(reader)
    await put(writer, 0, 'a')
    await flush(writer, 2)
    await contents(reader)
    expect(changes).toMatchObject([
      { type: 'reset' },
      { type: 'put', database: 0 },
      { type: 'deleteRange', database: 2 }
    ])
  })
})
