// The step that bounds a space for a while. The cache chooses its victims, so the model learns them afterwards.
import { applied, liveIn } from './model.ts'
import { check } from './promises.ts'
import type { World } from './world.ts'
import { burst, write } from './writes.ts'

export async function evict(world: World): Promise<void> {
  const { db } = world
  const space = world.oneOf(['people', 'notes'])
  const cache = db.space(space, { maxBytes: 1 << 20 })
  await burst(world, space)
  const maxBytes = world.oneOf([200, 1000, 4000])
  world.tell(`'${space}' gets a bound of ${maxBytes} bytes`)
  db.space(space, { maxBytes })
  await db.drain()
  const { liveBytes = Number.NaN, evictedKeys } = db.stats().caches?.[0] ?? {}
  db.space(space, { maxBytes: Number.POSITIVE_INFINITY })
  const kept = new Set(await cache.keys({ collections: true }).all())
  const gone = liveIn(world.state, space).filter(([key]) => !kept.has(key))
  const values = await cache.values({ valueEncoding: 'buffer' }).all()
  const valueBytes = Buffer.concat(values).length
  const sentence = `${gone.length} keys are gone after ${evictedKeys} evictions, and ${valueBytes} bytes count as ${liveBytes}.`
  check(
    'a cache keeps its bound',
    gone.length === evictedKeys && valueBytes <= liveBytes && liveBytes <= maxBytes,
    sentence
  )
  if (gone.length > 0) {
    world.count('a key is evicted')
    world.assume(
      applied(
        world.state,
        gone.map(([key]) => ({ type: 'del', space, key }))
      )
    )
  }
  // The model lacks the states between the evictions, so no crash may return to them.
  await write(world, [{ type: 'del', space: '', key: 'absent' }], true)
}
