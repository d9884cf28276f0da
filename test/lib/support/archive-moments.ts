// Records the states of a database with all kinds of data through restarts and lost disks, and restores random ones.
import { rmSync } from 'node:fs'
import { expect } from 'vitest'
import {
  archiveSpans,
  type BucketOptions,
  backups,
  type Database,
  open,
  restore,
  verify,
  verifyBackup
} from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { digestOf, patient } from './archives.ts'

const usersOf = (db: Database) => db.space<string, { born: number }>('users', { valueEncoding: 'json' })

async function stateOf(db: Database): Promise<string> {
  const spaces = [db, ...db.spaces().map((name) => db.space(name))]
  return digestOf([
    db.spaces(),
    await Promise.all(spaces.map((space) => space.iterator().all())),
    await usersOf(db).index('born').iterator().all(),
    await Array.fromAsync(db.hash('hash')),
    await Array.fromAsync(db.list('list'))
  ])
}

/** Each write is one atomic unit. */
function writeOne(db: Database, step: number, { below, oneOf }: ReturnType<typeof drawsOf>): Promise<unknown> {
  const [key, value] = [() => `k${below(200)}`, `${step} `]
  return oneOf<() => Promise<unknown>>([
    () => db.batch(Array.from({ length: 2 + below(100) }, () => ({ type: 'put', key: key(), value }))),
    () => db.put(key(), value.repeat(3000)),
    () => db.put(key(), value, { ttl: 1 + below(100) }),
    () => db.clear({ prefix: key() }),
    () => usersOf(db).put(key(), { born: below(50) }),
    () => (below(4) === 0 ? db.dropSpace('other') : db.space('other').put(key(), value)),
    () => db.hash('hash').set(key(), value.repeat(200)),
    () => db.list('list').push(value.repeat(200)),
    () =>
      db.transaction(async (tx) => {
        tx.put('count', String(Number((await tx.get('count')) ?? 0) + 1))
        tx.del(key())
      })
  ])()
}

export async function checkMoments(
  url: string,
  bucket: BucketOptions,
  seed: number,
  steps: number,
  restores: number
): Promise<void> {
  const draws = drawsOf(randomOf(seed))
  const { below } = draws
  let nowMs = 1_700_000_000_000
  const errors: unknown[] = []
  const options = {
    archive: { url, ...bucket, ...patient, baseIntervalMs: 2 * steps, restoreIfMissing: true },
    memtableBytes: 64 << 10,
    clock: () => nowMs,
    events: { 'archive-error': (detail: unknown) => errors.push(detail) }
  }
  const path = scratch()
  let db = await open(path, options)
  await usersOf(db).index('born', 'born').ready
  const states: { timeMs: number; sequence: number; nextOperations: number; digest: string }[] = []
  for (let step = 1; step <= steps; step++) {
    nowMs += 10
    const before = db.stats().log
    await writeOne(db, step, draws)
    const { lastSequence: sequence, lastIndex } = db.stats().log
    const previous = states.at(-1)
    if (previous?.sequence === before.lastSequence && lastIndex === before.lastIndex + 1) {
      previous.nextOperations = sequence - previous.sequence
    }
    states.push({ timeMs: nowMs, sequence, nextOperations: 0, digest: await stateOf(db) })
    if (below(8) === 0) await db.flushArchive()
    if (step % (steps / 5) !== 0) continue
    await db.close()
    if (step % ((2 * steps) / 5) === 0) rmSync(path, { recursive: true })
    nowMs += 10
    if (step < steps) db = await open(path, options)
  }
  expect(errors).toEqual([])
  expect((await archiveSpans(url, bucket)).map(({ series }) => series)).toEqual([1, 2, 3])
  expect((await backups(url, bucket)).length).toBeGreaterThan(2)
  expect((await verifyBackup(url, bucket)).ok).toBe(true)
  for (let round = 0; round < restores; round++) {
    const { timeMs, sequence, nextOperations, digest } = draws.oneOf(states)
    // A sequence within the next batch must restore none of it.
    const moment = round % 2 === 0 ? { time: timeMs + below(10) } : { sequence: sequence + below(nextOperations) }
    rmSync(path, { recursive: true })
    const restored = await restore(url, path, { ...bucket, ...moment })
    if (round % 2 === 1) expect(restored.sequence).toBe(sequence)
    expect((await verify(path)).ok).toBe(true)
    await using copy = await open(path, { clock: () => timeMs })
    expect(await stateOf(copy), JSON.stringify(moment)).toBe(digest)
  }
}
