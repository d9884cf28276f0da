// One directory passes between each release and this version, and both share one.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, test } from 'vitest'
import { type Database, open, restore, verify } from '../../../lib/index.ts'
import { lastRelease, releases } from '../../../scripts/support/releases.mjs'
import { scratch } from '../../support/directory.ts'
import { program, tracked, varve } from '../../support/varve.ts'
import { built, releasesSince, tierOf } from './support/builds.ts'
import { commandLineOf } from './support/members.ts'
import { ServedSamples, serveAlone } from './support/served-samples.ts'

/** The steps of "Going back to 0.1.0" in CHANGELOG.md. */
async function returnToFormat1(directory: string): Promise<void> {
  const openPlain = () => open(directory, { compression: 'none', largeValueBytes: 0 })
  const db = await openPlain()
  await db.compact()
  await db.close()
  await (await openPlain()).close()
}

for (const release of releases) {
  test(`${release.version} and this version take over each other's directory and backup`, tierOf(release), async () => {
    const { program: released } = await built(release.version)
    const [directory, backups, restored] = [scratch(), scratch(), join(scratch(), 'restored')]
    const samples = await ServedSamples.start(release, directory)
    const readAndWrite = async (by: string, path: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> => {
      const server = await serveAlone(by, path)
      expect(await samples.read(server)).toEqual(samples.expected)
      await samples.write(server)
      await server.end(signal)
    }
    // Each version replays the log of the other.
    await readAndWrite(released, directory, 'SIGKILL')
    await readAndWrite(program, directory, 'SIGKILL')
    if (release.format === 1) await returnToFormat1(directory)
    await readAndWrite(released, directory, 'SIGTERM')

    // The release reads the tables and the backup of this version.
    if (release.format === 1) await returnToFormat1(directory)
    else expect(await varve(['compact', directory])).toMatchObject({ code: 0 })
    expect(await varve(['backup', directory, backups])).toMatchObject({ code: 0 })
    expect(await commandLineOf(released)('restore', backups, restored)).toMatch(/^0 /)
    await readAndWrite(released, restored, 'SIGTERM')
    await readAndWrite(program, restored, 'SIGTERM')
    expect(await verify(restored)).toMatchObject({ ok: true })
  })
}

test('the last release and this version back up the running server of each other', async () => {
  const { program: released } = await built(lastRelease.version)
  const [directory, backups] = [scratch(), scratch()]
  for (const serving of [released, program]) {
    await using db = await open(directory)
    await db.put('server', serving)
    await db.close()
    const server = await serveAlone(serving, directory)
    expect(await commandLineOf(serving === program ? released : program)('backup', directory, backups)).toMatch(/^0 /)
    await server.end('SIGTERM')
    const path = scratch()
    await restore(backups, path)
    await using restored = await open(path)
    expect(await restored.get('server')).toBe(serving)
  }
})

/** Makes 100 writes of each kind at once, and returns what it reads afterwards. Both versions run its source text. */
async function work(db: Database, name: string): Promise<unknown[]> {
  const people = db.space<string, object>('people', { valueEncoding: 'json' })
  await people.index('mail', 'mail', { unique: true }).ready
  const writes = Array.from({ length: 100 }, (_, i) => [
    db.increment('count'),
    db.list('jobs').push(name),
    people.put(`${name}${i}`, { mail: `${name}${i}` })
  ])
  await Promise.all(writes.flat())
  await db.transaction(async (tx) => tx.put('rounds', `${(await tx.get('rounds')) ?? ''}x`))
  await db.flush()
  const duplicate = await people.put('copy', { mail: 'a0' }).catch((error) => error.code)
  const counts = [Number(await db.get('count')), await db.list('jobs').size(), await people.index('mail').count()]
  return [...counts, await db.get('rounds'), duplicate]
}

/** Resolves when a process of the release has opened the directory. */
async function shareWith(library: string, directory: string) {
  const script = `import { createInterface } from 'node:readline'
    import { open } from '${library}'
    const db = await open(process.argv[1], { shared: true })
    console.log('null')
    for await (const name of createInterface(process.stdin)) console.log(JSON.stringify(await (${work})(db, name)))
    await db.close()`
  const args = ['--input-type=module', '-e', script, directory]
  const child = tracked(spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] }))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const answer = async (): Promise<unknown[]> => JSON.parse((await lines.next()).value)
  await answer()
  return {
    child,
    work(name: string): Promise<unknown[]> {
      child.stdin.write(`${name}\n`)
      return answer()
    }
  }
}

for (const release of releasesSince('0.3.0')) {
  test(`${release.version} and this version share a directory, with either as its owner`, tierOf(release), async () => {
    const { library } = await built(release.version)
    const directory = scratch()
    const after = (rounds: number) => [...Array(3).fill(100 * rounds), 'x'.repeat(rounds), 'VARVE_DUPLICATE_KEY']
    const owner = await shareWith(library, directory)
    await using db = await open(directory, { shared: true })
    expect(db.stats().shared?.ownerPid).toBe(owner.child.pid)
    expect(await owner.work('a')).toEqual(after(1))
    await Promise.all([owner.work('b'), work(db, 'c')])
    expect(await work(db, 'd')).toEqual(after(4))
    expect(await db.backup(scratch())).toMatchObject({ id: 1 })

    owner.child.kill('SIGKILL')
    await expect.poll(() => db.stats().shared?.ownerPid).toBe(process.pid)
    const other = await shareWith(library, directory)
    await Promise.all([other.work('e'), work(db, 'f')])
    expect(await other.work('g')).toEqual(after(7))

    await db.close()
    expect(await other.work('h')).toEqual(after(8))
    other.child.stdin.end()
    expect(await once(other.child, 'close')).toEqual([0, null])
    expect(await verify(directory)).toMatchObject({ ok: true, indexes: [{ name: 'mail', ok: true }] })
  })
}
