// Members of the last release and of this checkout take turns as the writer of one archive.
import { expect, test } from 'vitest'
import { verifyBackup } from '../../../lib/index.ts'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { archiveWorld } from '../../lib/support/archives.ts'
import { errorReply } from '../../support/buckets/mock-s3.ts'
import { scratch } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'

const libraries = [
  (await built(lastRelease.version)).library,
  new URL('../../../dist/lib/index.js', import.meta.url).href
]

/** Leads for one term, with a base between its two entries. Prints the keys that it restores before that. */
const script = `const { library, path, copy, memberId, term, archive } = JSON.parse(process.argv[1])
  const { open, restore } = await import(library)
  const { batchesOf, becomeMember, openMember } = await import(new URL('member/member.js', library))
  const { url, intervalMs, closeTimeoutMs, keepMs, ...bucket } = archive
  if (term > 1) await restore(url, copy, bucket)
  const restored = await open(copy)
  console.log((await restored.keys().all()).join(''))
  await restored.close()
  if (term <= 2) await becomeMember(path, { clusterId: 'lakes', memberId, membership: { voters: [1, 2] } })
  const member = await openMember(path, { archive, events: { 'archive-error': () => {} } })
  const apply = async (index) => {
    const body = batchesOf((batch) => batch.put(1, index.toString(36), 'value'), 1000 * index)
    const entries = [{ ...body, index, term: Math.ceil(index / 2) }]
    member.log.append(entries)
    await member.apply(entries)
    await member.database.flush()
  }
  for (let index = Math.max(1, 2 * term - 3); index < 2 * term; index++) await apply(index)
  member.archiver.useCluster({ addresses: () => ['one', 'two'], catchUp: async () => {} })
  member.archiver.lead(true)
  console.log(await member.database.backupToArchive().then(() => 'made', (error) => error.code))
  await apply(2 * term)
  await member.database.flushArchive()
  await member.close()`

test('each continues, prunes and restores what the other has written, also after an interrupted base', async () => {
  const world = await archiveWorld({ keepMs: 0 })
  const { s3, url, bucket } = world
  const paths = [scratch(), scratch()]
  const keys = '123456789abc'
  for (let term = 1; term <= 6; term++) {
    const at = (term - 1) % 2
    const isInterrupted = term === 3 || term === 4
    s3.fault = ({ method, key }) =>
      isInterrupted && method === 'PUT' && key.endsWith('.catalogue') ? errorReply(403, 'AccessDenied') : undefined
    // The leases of interrupted bases run out.
    if (term === 5) s3.skewMs = 360_000
    const turn = {
      library: libraries[at],
      path: paths[at],
      copy: scratch(),
      memberId: at + 1,
      term,
      ...world.options()
    }
    const { stdout, stderr } = await runNode(['--input-type=module', '-e', script, JSON.stringify(turn)])
    expect([stdout, stderr]).toEqual([
      `${keys.slice(0, 2 * term - 2)}\n${isInterrupted ? 'VARVE_BUCKET' : 'made'}\n`,
      ''
    ])
    expect((await verifyBackup(url, bucket)).ok).toBe(true)
  }
  expect([await world.keysAt(), world.names('backups').length]).toEqual([[...keys], 1])
})
