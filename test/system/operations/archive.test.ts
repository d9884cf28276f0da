// Follows docs/backup/servers.md. The long form also causes each alert of the archive in a real Prometheus.
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { open, rewrite } from '../../../lib/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { archiveVariables } from '../../server/support/archive.ts'
import { callOnce } from '../../server/support/decoding-client.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { report } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { blocksOf, pageAt } from '../../support/pages.ts'
import { needsShell, skipUnless } from '../../support/skip.ts'
import { program, startServerProcess } from '../../support/varve.ts'
import { sh } from '../project/support/shell.ts'
import { connect, startAlone, startCluster, succeeds } from './support/operated.ts'
import { needsPrometheus, Prometheus, patiently } from './support/prometheus.ts'

const uploaded = (server: { readonly port: number }) =>
  expect.poll(() => callOnce(server, 'INFO'), patiently).toMatch(/archive_state:ok\s+archive_lag_ms:0/)

test.runIf(skipUnless(...needsShell))('the steps of the page undo a FLUSHALL', async () => {
  await using s3 = await startMockS3()
  const page = { path: '', text: pageAt('docs/backup/servers.md') }
  const [prepare = '', restore = ''] = blocksOf(page, 'sh').filter((block) => block.includes('s3://'))
  const work = scratch()
  const follow = async (block: string) =>
    expect(
      await sh(`set -e; varve() { "${process.execPath}" "${program}" "$@"; }\n${block}`, s3.env, work)
    ).toMatchObject({ code: 0 })
  const start = () => startServerProcess(['-f', 'varve.yaml', '--port', '0', '--http-port', '0'], s3.env, work)
  writeFileSync(join(work, 'varve.yaml'), blocksOf(page, 'yaml').join(''))
  await follow(prepare)
  await using first = await start()
  await callOnce(first, 'SET', 'order', 'paid')
  await uploaded(first)
  const before = new Date()
  await expect.poll(Date.now).toBeGreaterThan(before.getTime())
  await callOnce(first, 'FLUSHALL')
  await first.end('SIGTERM')
  await follow(restore.replace('10 minutes ago', before.toISOString()))
  rmSync(join(work, 'data'), { recursive: true })
  renameSync(join(work, 'restored'), join(work, 'data'))
  await using second = await start()
  expect(await callOnce(second, 'GET', 'order')).toBe('paid')
  await uploaded(second)

  const metrics = await (await fetch(/http:\S+\/metrics/.exec(second.output)?.[0] ?? '')).text()
  const names = `${metrics}${await callOnce(second, 'INFO')}`.match(/(?<=^varve_archive_)\w+|^archive_\w+/gm) ?? []
  expect(new Set(names).size).toBe(18)
  expect(names.filter((name) => !page.text.includes(`\`${name}\``))).toEqual([])
})

describe.runIf(skipUnless(...needsPrometheus))('alerts fire', () => {
  test('as they are deployed, while the bucket is down, hangs and answers 503 for five minutes', async () => {
    await using s3 = await startMockS3()
    const place = await startAlone(archiveVariables(s3))
    const prometheus = await Prometheus.start([place.httpPort], 'as deployed')
    await using wire = await connect(place)
    let writes = 0
    const outage = async (): Promise<void> => {
      for (const fault of ['down', 'hang', 503] as const) {
        s3.fault = fault
        for (const endMs = Date.now() + 100_000; Date.now() < endMs; await sleep(10))
          await wire.call('SET', `key${writes++}`, 'x'.repeat(1_000))
      }
    }
    const beganMs = Date.now()
    await prometheus.raises(['VarveArchiveBehind'], outage)
    await succeeds("echo 'VARVE.BACKUP STATUS' | varve shell", place, '503')
    s3.fault = undefined
    const backMs = Date.now()
    await uploaded(place)
    const catchUpMs = Date.now() - backMs
    const figure = async (query: string) => Number((await prometheus.query(query))[0]?.value[1])
    const firedAt = await figure(
      'min_over_time(timestamp(ALERTS{alertname="VarveArchiveBehind", alertstate="firing"})[10m:5s])'
    )
    const residentBytesMax = await figure('max_over_time(process_resident_memory_bytes[10m])')
    report('archive alert', { writes, firedAfterMs: firedAt * 1_000 - beganMs, catchUpMs, residentBytesMax })
    expect(await callOnce(place, 'INFO')).toContain('archive_gaps:0')
    await prometheus.resolves(['VarveArchiveBehind'])
  })

  test('after a gap and a loss, while uploads fail, and when a second server takes the archive over', async () => {
    await using s3 = await startMockS3()
    const path = scratch()
    const before = await startAlone(archiveVariables(s3), path)
    await callOnce(before, 'SET', 'a', '1')
    await before.server.end('SIGTERM')
    for (const value of ['2', '3']) {
      await using db = await open(before.directory)
      await db.put('a', value)
      // A short log would stay, although it is flushed.
      await db.put('long', value.repeat(50_000))
      await db.flush()
    }
    s3.fault = 'down'
    const place = await startAlone(archiveVariables(s3), path)
    const prometheus = await Prometheus.start([place.httpPort])
    const writeWith = (fault: 503 | undefined) => {
      s3.fault = fault
      return callOnce(place, 'INCR', 'a')
    }
    await prometheus.raises(['VarveArchiveGap'], () => writeWith(undefined))
    expect(place.server.output).toContain('"event":"archive-gap"')
    await uploaded(place)
    await prometheus.raises(['VarveArchiveDamaged'], () => {
      s3.objects.clear()
      return callOnce(place, 'VARVE.BACKUP', 'BASE')
    })
    await uploaded(place)
    await prometheus.raises(['VarveArchiveFailing'], () => writeWith(503))
    await writeWith(undefined)
    await prometheus.resolves(['VarveArchiveFailing'])
    await prometheus.raises(['VarveArchiveConflict'], () =>
      startAlone(archiveVariables(s3)).then(() => writeWith(undefined))
    )
  })

  test('while a member lacks the key of its archive', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    const [member, key] = [members[2], '1a'.repeat(32)]
    await cluster.kill(member)
    await rewrite(member.directory, { newEncryptionKey: key })
    cluster.configure(member, (text) => text.replace(/^storage: \{/m, `storage: { encryption_key: "${key}",`))
    await cluster.restart(member)
    const transfer = async () =>
      run(['cluster', 'transfer', '3', '--host', '127.0.0.1', '--port', String((await cluster.leader()).port)])
    await prometheus.raises(['VarveArchiveLacksKey'], async () => {
      await expect.poll(transfer, patiently).toMatchObject({ code: 0 })
      await expect.poll(() => callOnce(member, 'SET', 'a', '1'), patiently).toBe('OK')
    })
  })

  test('while a member without an archive leads', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    await cluster.kill(members[2])
    cluster.configure(members[2], (text) => text.replace(/^archive: .*/m, ''))
    await cluster.restart(members[2])
    const transfer = async () =>
      run(['cluster', 'transfer', '3', '--host', '127.0.0.1', '--port', String((await cluster.leader()).port)])
    await prometheus.raises(['VarveArchiveUnused'], () => expect.poll(transfer, patiently).toMatchObject({ code: 0 }))
  })
})
