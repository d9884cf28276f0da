// `deploy.sh backups` and `restore` with real data. The commands of varve that they send to a node run here, with the
// configuration of the user data and a mock of S3.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test as anyTest, expect } from 'vitest'
import { open } from '../../../lib/index.ts'
import { renderUserData, sampleValues } from '../../../scripts/deploy-check/user-data.mjs'
import { parseConfig } from '../../../server/base/config/load.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { atEnd } from '../../support/cleanup.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { entriesOf } from '../../support/entries.mjs'
import { needsShell, skipUnless } from '../../support/skip.ts'
import { program, root } from '../../support/varve.ts'
import { sh } from '../project/support/shell.ts'

const test = anyTest.runIf(skipUnless(...needsShell))
const url = 's3://bucket/archive'

const onNode = `#!/bin/bash
varve() { node "${program}" "$@"; }
chown() { :; }
case "$1 $2" in
  *'cluster status'*) echo '{"leader":"1","members":[{"name":"1"},{"name":"2"},{"name":"3"}]}' ;;
  i-1*config.yaml*) eval "$(node -p 'JSON.parse(process.argv[1]).commands[0]' "$2" | sed -E "s#/(etc|var/lib)/varve#$STATE#g")" ;;
esac`

async function startAccount() {
  const [s3, directory] = [await startMockS3(), temporaryDirectory()]
  atEnd(() => s3.close().finally(() => directory[Symbol.dispose]()))
  const at = (...names: string[]): string => join(directory.path, ...names)
  const outputs = {
    nodes: Object.fromEntries([1, 2, 3].map((id) => [`node${id}`, { instance_id: `i-${id}` }])),
    settings: { name: 'varve', region: s3.region },
    backup_bucket: 'bucket',
    archive_url: url,
    outdated_nodes: []
  }
  mkdirSync(at('bucket'))
  writeFileSync(
    at('outputs.json'),
    JSON.stringify(Object.fromEntries(Object.entries(outputs).map(([name, value]) => [name, { value }])))
  )
  writeFileSync(
    at('objects.json'),
    JSON.stringify([{ Key: 'node2/5f3a9c01/backups/000001.catalogue', LastModified: '2024-01-01' }])
  )
  writeFileSync(at('on-node'), onNode, { mode: 0o755 })
  const writes =
    renderUserData(sampleValues(1, { archive_url: url })).match(/cat >+\/etc\/varve\/config.yaml.*?^END$/gms) ?? []
  await sh(writes.join('\n').replaceAll('/etc/varve', '.'), { region: s3.region }, directory.path)
  const env = {
    ...s3.env,
    STATE: directory.path,
    PATH: `${join(root, 'scripts/deploy-drill/bin')}:${process.env['PATH']}`
  }
  const deploy = (line: string) =>
    sh(`echo varve | node --import=./test/system/deploy/fast-clock.mjs scripts/deploy.mjs ${line}`, env)
  return { s3, at, deploy }
}

test('a moment of the archive is listed and restored', async () => {
  const { s3, at, deploy } = await startAccount()
  const archive = { url, baseIntervalMs: 6 * 3_600_000, keepMs: 24 * 3_600_000, bucket: { region: s3.region } }
  expect(parseConfig(readFileSync(at('config.yaml'), 'utf8'), '')).toMatchObject({ config: { archive } })
  let nowMs = Date.parse('2024-01-31T14:00Z')
  const db = await open(at('data'), { archive: { url, ...s3.options }, clock: () => nowMs })
  await db.put('lake', 'first')
  await db.flushArchive()
  nowMs += 600_000
  await db.put('lake', 'second')
  await db.close()
  expect((await deploy('backups')).stdout).toMatch(/node2\/5f3a9c01\/1\n.*restorable {2}2024-01-31T14:00/s)
  expect(await deploy('restore --delete-data --time "2023-01-31 14:05 UTC"')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/2023-01-31.*The cluster is unchanged/s)
  })
  expect(await deploy('restore --time "2024-01-31 14:05 UTC"')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/free space.*downloads/s),
    stderr: ''
  })
  await using restored = await open(at('restored'))
  expect(await restored.get('lake')).toBe('first')
})

test('a backup that a node of an earlier version has copied is restored, unless it is damaged', async () => {
  const { s3, at, deploy } = await startAccount()
  await sh(`tar -xzf test/fixtures/format-2.tar.gz -C "${at()}" --no-same-owner`)
  for (const folder of ['tables', 'backups']) {
    for (const name of readdirSync(at('backups', folder)))
      s3.objects.set(`node2/5f3a9c01/${folder}/${name}`, { bytes: readFileSync(at('backups', folder, name)) })
  }
  expect(await deploy('restore --backup node2/5f3a9c01/1')).toMatchObject({ code: 0, stderr: '' })
  const db = await open(at('restored'))
  const lines = (await entriesOf(db)).map((entry) => JSON.stringify(entry))
  await db.close()
  expect(lines.sort()).toEqual(readFileSync(at('entries.jsonl'), 'utf8').trimEnd().split('\n').sort())

  const [table] = s3.objects.values()
  table?.bytes.write('damage')
  expect(await deploy('restore --backup node2/5f3a9c01/1')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/\.sst.*The cluster is unchanged/s)
  })
  expect(existsSync(at('restored', 'CURRENT'))).toBe(false)
})
