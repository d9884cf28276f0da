// Release 0.8.0 in a directory that has had migrations.
import { expect, test } from 'vitest'
import { type Migration, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'

const { library } = await built('0.8.0')

test('it opens the directory, and keeps the record in it and in its backups', async () => {
  const [path, backups, restored] = [scratch(), scratch(), scratch()]
  const steps: Migration[] = [{ name: 'a', run: (db) => db.put('key', 'value') }]
  const db = await open(path)
  await db.migrate(steps)
  await db.close()
  const script = `import { open, restore, verify } from '${library}'
    const [path, backups, restored] = process.argv.slice(1)
    const db = await open(path)
    const entries = await db.iterator().all()
    await db.clear()
    await db.compact()
    await db.backup(backups)
    await db.close()
    await restore(backups, restored)
    console.log(JSON.stringify([entries, (await verify(path)).ok]))`
  const { stdout, stderr } = await runNode(['--input-type=module', '-e', script, path, backups, restored])
  expect(stdout.trim(), stderr).toBe('[[["key","value"]],true]')
  for (const directory of [path, restored]) {
    await using again = await open(directory)
    expect(await again.migrate(steps)).toEqual([])
  }
})
