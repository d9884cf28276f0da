// The failures of the source in docs/server/import-redis.md: what the source does, and what the operator then runs.
import { describe, expect, test } from 'vitest'
import type { follow } from './support/following.ts'
import { keysOf, type Move, type Redis, recordOf, startMove } from './support/move.ts'
import { products, redis7 } from './support/products.ts'

type Running = ReturnType<typeof follow>

interface Scene {
  readonly move: Move
  readonly source: Redis
  /** Only in a row with `hasReplica`. */
  readonly replica: Redis
  readonly running: Running
  /** Writes to a master, and waits until the target has that. */
  write(master?: Redis): Promise<void>
  /** Runs the steps while the import can do nothing. */
  unseen(steps: () => Promise<unknown>): Promise<void>
}

interface Row {
  readonly name: string
  /**
   * goes on    the stream continues
   * copies     the source has all, but its stream cannot continue. A command finds the import stopped
   * stops      the source may lack writes
   * ignores    the URL of the commands is useless, and the running import is not concerned
   */
  readonly kind: 'goes on' | 'copies' | 'stops' | 'ignores'
  readonly options?: string
  readonly hasReplica?: boolean
  /** What a refusal says, and its exit code if that is not 1. */
  readonly says?: RegExp
  readonly code?: number
  /** Whether a refusal may name --start-over. */
  readonly mayHaveAll?: boolean
  /** The columns that the short form runs. */
  readonly short?: readonly Column[]
  /** Returns the master if it has changed, and the server of the commands' URL if that is not the source. */
  act(scene: Scene): Promise<{ master?: Redis; url?: Redis }> | Promise<void>
}

const columns = ['nothing', '--follow', '--finish', '--detach'] as const
type Column = (typeof columns)[number]

async function failOver({ source, replica }: Scene): Promise<{ master: Redis }> {
  await expect.poll(() => replica.field('master_repl_offset')).toBe(await source.field('master_repl_offset'))
  await source.kill()
  await replica.call('REPLICAOF NO ONE')
  return { master: replica }
}

const rows: readonly Row[] = [
  {
    name: 'restarts from an RDB file with all writes',
    kind: 'goes on',
    async act({ source }) {
      await source.call('SAVE')
      await source.restart()
    }
  },
  {
    name: 'restarts from an RDB file with all writes, but without the last PING',
    kind: 'copies',
    async act({ source, running, unseen }) {
      await source.call('SAVE')
      const offset = await source.field('master_repl_offset')
      await source.call('CONFIG SET repl-ping-replica-period 1')
      await expect.poll(() => source.field('master_repl_offset')).not.toBe(offset)
      await running.caughtUp(source.wire)
      await unseen(source.restart)
    }
  },
  {
    name: 'restarts from an older RDB file',
    kind: 'stops',
    says: /has lost.*up to offset \d+, and the target up to \d+/,
    short: ['nothing'],
    async act({ source, write, unseen }) {
      await source.call('SAVE')
      await write()
      // It overtakes the target in both offset and keys.
      await unseen(() => source.restart().then(() => source.call(`MSET x ${'x'.repeat(999)} y 1 z 1`)))
    }
  },
  {
    name: 'restarts without data',
    kind: 'stops',
    says: /does not continue.*The source has 0 keys, and the target has 2 keys/,
    act: ({ source }) => source.restartEmpty()
  },
  {
    name: 'restarts from an append-only file',
    kind: 'stops',
    options: '--appendonly yes --appendfsync always',
    says: /does not continue.*The source has 2 keys, and the target has 2 keys/,
    mayHaveAll: true,
    act: ({ source }) => source.restart()
  },
  { name: 'fails over', kind: 'goes on', hasReplica: true, short: ['--finish'], act: failOver },
  {
    name: 'fails over to a replica that lacks writes',
    kind: 'stops',
    hasReplica: true,
    says: /has lost/,
    async act({ source, replica, write }) {
      await replica.call('REPLICAOF NO ONE')
      await write()
      await source.kill()
      return { url: replica }
    }
  },
  {
    name: 'returns with old data beside its successor',
    kind: 'goes on',
    hasReplica: true,
    async act(scene) {
      const { master } = await failOver(scene)
      await scene.write(master)
      await scene.source.start()
      await master.call('CLIENT KILL TYPE replica')
      return { master }
    }
  },
  {
    name: 'returns with all data beside its successor, before the import has seen the failover',
    kind: 'goes on',
    hasReplica: true,
    async act(scene) {
      await scene.source.call('SAVE')
      await scene.unseen(() => failOver(scene).then(() => scene.source.start()))
      return { master: scene.replica }
    }
  },
  {
    name: 'writes more than its backlog holds',
    kind: 'copies',
    options: '--repl-backlog-size 16kb',
    short: ['nothing'],
    act: ({ source, unseen }) =>
      unseen(async () => {
        await source.call('CLIENT KILL TYPE replica')
        await source.call('DEL old')
        for (let i = 0; i < 20; i++) await source.call(`SET ${i} ${'x'.repeat(20_000)}`)
      })
  },
  {
    name: 'forgets its replication id after repl-backlog-ttl',
    kind: 'copies',
    options: '--repl-backlog-ttl 1',
    act: ({ source, unseen }) =>
      unseen(async () => {
        await source.call('CLIENT KILL TYPE replica')
        await source.says('INFO', 'repl_backlog_active:0')
        await source.call('DEL old')
      })
  },
  {
    name: 'is another server',
    kind: 'ignores',
    says: /open import of the replication id \w+ from 127.0.0.1:\d+, which the source .* does not continue/,
    short: ['--follow'],
    async act({ move }) {
      const url = await move.redis()
      await url.call('MSET x 1 y 1 z 1')
      return { url }
    }
  },
  {
    name: 'does not answer',
    kind: 'ignores',
    says: /Cannot connect.*It has last followed 127.0.0.1:\d+/,
    code: 3,
    async act({ move }) {
      const url = await move.redis()
      await url.kill()
      return { url }
    }
  }
]

async function playCell(move: Move, row: Row, column: Column): Promise<void> {
  const source = await move.redis(...(row.options?.split(' ') ?? []))
  await source.call('SET old 1')
  const replica = row.hasReplica ? await move.replicaOf(source) : source
  const running = move.follow(source)
  await running.event('ready')
  let [writes, imported] = [0, {}]
  const write = async (master = source): Promise<void> => {
    await master.call(`INCR new${writes++}`)
    await move.equals(master)
    imported = await keysOf(move.target)
  }
  const isStopped = row.kind === 'copies' && column !== 'nothing'
  const unseen = async (steps: () => Promise<unknown>): Promise<void> => {
    if (isStopped) await running.kill()
    running.child.kill('SIGSTOP')
    await steps()
    running.child.kill('SIGCONT')
  }
  await write()
  await running.caughtUp(source.wire)
  const { master = source, url = source } = (await row.act({ move, source, replica, running, write, unseen })) ?? {}

  const expectRefusal = async ({ code, stderr }: { code: unknown; stderr: string }): Promise<void> => {
    expect([code, stderr]).toEqual([row.code ?? 1, expect.stringMatching(row.says as RegExp)])
    expect(/--start-over|FLUSHALL/.test(stderr), stderr).toBe(row.mayHaveAll === true)
    expect(await keysOf(move.target)).toEqual(imported)
  }
  if (row.kind === 'stops') await expectRefusal(await running.ended)
  else if (!isStopped) {
    if (row.kind === 'copies') await running.event('copied', 2)
    await write(master)
    expect(running.all('copied').length).toBe(row.kind === 'copies' ? 2 : 1)
  }
  if (column === 'nothing') return

  if (column === '--detach') {
    expect((await move.run(url, column)).code).toBe(0)
    expect([await recordOf(move.target), await keysOf(move.target)]).toEqual([null, imported])
  } else if (row.kind === 'stops' || row.kind === 'ignores') {
    const { owner } = (await recordOf(move.target)) ?? {}
    await expectRefusal(await move.run(url, column))
    expect((await recordOf(move.target))?.owner).toBe(owner)
    if (row.kind === 'ignores') await write()
    return
  } else if (column === '--follow') {
    const next = move.follow(url)
    await next.event('ready')
    await write(master)
    expect(next.all('copied').length).toBe(isStopped ? 1 : 0)
  } else {
    if (isStopped) {
      const advice = expect.stringContaining('has all imported writes, and --follow --finish copies it again')
      expect(await move.run(url, column)).toMatchObject({ code: 1, stderr: advice })
      expect(await keysOf(move.target)).toEqual(imported)
    }
    const { code, stderr } = await move.run(url, isStopped ? '--follow --finish' : column)
    expect(code, stderr).toBe(0)
    expect([await recordOf(move.target), await keysOf(move.target)]).toEqual([null, await keysOf(master)])
  }
  if (row.kind !== 'stops' && !isStopped)
    expect([(await running.ended).code, running.all('replaced').length]).toEqual([0, 1])
}

// The products differ only in what they report, which the first column shows.
for (const product of products) {
  describe.runIf(product.isThere())(product.name, product === redis7 ? {} : { tags: 'long' }, () => {
    for (const row of rows) {
      for (const column of product === redis7 ? columns : columns.slice(0, 1)) {
        test(`the source ${row.name}: ${column}`, row.short?.includes(column) ? {} : { tags: 'long' }, async () => {
          await using move = await startMove(product)
          await playCell(move, row, column)
        })
      }
    }
  })
}
