// Short visits of this checkout and of the last release take turns in one directory.
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { open, restore } from '../../../lib/index.ts'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'

const released = (await built(lastRelease.version)).library
const checkout = new URL('../../../dist/lib/index.js', import.meta.url).href
const turns = [
  { library: checkout },
  { library: checkout },
  { library: checkout },
  { library: released },
  { library: checkout },
  { library: checkout, exits: true },
  { library: released },
  { library: checkout }
]

/** Resumes a feed at `since`, writes a key, and prints the token after it. */
const script = `const { library, path, options, key, since, exits } = JSON.parse(process.argv[1])
  const db = await (await import(library)).open(path, options)
  const feed = db.changes({ since })
  await db.put(key, key, { sync: true })
  await feed.next()
  console.log(feed.token)
  if (options.archive) await db.flushArchive()
  if (exits) process.exit()
  await db.close()`

async function takeTurns(options: object): Promise<void> {
  const path = scratch()
  let since: string | undefined
  for (const [at, turn] of turns.entries()) {
    const given = JSON.stringify({ ...turn, path, options, key: `${at}`, since })
    const { stdout, stderr } = await runNode(['--input-type=module', '-e', script, given])
    expect(stderr, `turn ${at}`).toBe('')
    since = stdout.trim()
  }
}

test('each accepts the token of the other', () => takeTurns({}))

test.each([undefined, '01'.repeat(32)])('each continues the archive of the other, with the key %s', async (key) => {
  const [url, restored] = [pathToFileURL(scratch()).href, scratch()]
  const encryption = key && { encryptionKey: key }
  await takeTurns({ archive: { url }, ...encryption })
  await restore(url, restored, key === undefined ? {} : { storageKey: key })
  await using db = await open(restored, { ...encryption })
  expect(await db.keys().all()).toEqual(turns.map((_, at) => `${at}`))
})
