// Causes each event of docs/cluster/alerts.md on real servers, waits for its alert in a real Prometheus, and
// follows the advice of the page. The short form only checks that none is left out.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readdirSync, readFileSync, renameSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { open } from '../../../lib/index.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { scratch } from '../../support/directory.ts'
import { noiseBytes } from '../../support/layouts.ts'
import { isRoot, skipUnless } from '../../support/skip.ts'
import { program, tracked } from '../../support/varve.ts'
import {
  commands,
  connect,
  follow,
  type Member,
  type Place,
  page,
  prepareSlowSnapshots,
  putLarge,
  returnEmpty,
  startAlone,
  startCluster,
  succeeds
} from './support/operated.ts'
import { monitoringFile, needsPrometheus, Prometheus, patiently } from './support/prometheus.ts'

const canTrace = isRoot && spawnSync('strace', ['true']).status === 0

/** Makes the syncs of a server fail or wait, until the returned function is called. */
async function disturbSyncs(place: Place, fault: string): Promise<() => Promise<void>> {
  await using wire = await connect(place)
  const pid = /process_id:(\d+)/.exec(String(await wire.call('INFO', 'server')))?.[1] ?? ''
  const calls = 'fsync,fdatasync,io_submit,pwritev2'
  const args = ['-f', '-o', '/dev/null', '-e', `trace=${calls}`, '-e', `inject=${calls}:${fault}`, '-p', pid]
  const strace = tracked(spawn('strace', args))
  const ended = once(strace, 'exit')
  await new Promise((attached) => strace.stderr.on('data', attached))
  // A signal to the server can get lost while strace dies, so this waits for its end.
  const stop = async (): Promise<void> => {
    strace.kill('SIGKILL')
    await ended
  }
  onTestFinished(stop)
  return stop
}

async function write(place: Pick<Place, 'port'>, count: number, bytes = 1): Promise<void> {
  await using wire = await connect(place)
  for (let i = 0; i < count; i++) await wire.call('SET', `key${i}`, noiseBytes(i, bytes))
}

describe.runIf(skipUnless(...needsPrometheus))('the rules of alerts', () => {
  const names = monitoringFile('alerts.yml').match(/(?<=alert: )\w+/g) ?? []

  test('the page has a section for each alert', () => {
    expect(page.match(/(?<=^### )\w+/gm)?.sort()).toEqual([...names].sort())
  })

  test('the tests of this folder use each command and each alert', () => {
    const files = readdirSync(import.meta.dirname).filter((name) => name.endsWith('.test.ts'))
    const source = files.map((name) => readFileSync(join(import.meta.dirname, name), 'utf8')).join()
    const isUsed = (text: string): boolean => source.includes(`'${text}'`) || source.includes(`"${text}"`)
    expect([...commands, ...names].filter((text) => !isUsed(text))).toEqual([])
  })
})

describe.runIf(skipUnless(...needsPrometheus))('alerts', { tags: 'long' }, () => {
  test('fire when members fail, until they are back', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    const [first, ...others] = members
    const alerts = ['VarveNodeDown', 'VarvePeerUnreachable', 'VarveQuorumLost', 'VarveNoLeader']
    await prometheus.raises(alerts, () => Promise.all(others.map((member) => cluster.kill(member))))
    await expect.poll(() => first.said, patiently).toContain('"event":"quorum-lost"')
    await succeeds('varve cluster status', first, 'offline')
    expect((await follow('varve doctor ./data', others[0])).stdout).toContain('database')
    await Promise.all(others.map((member) => cluster.restart(member)))
    await prometheus.resolves(alerts)
  })

  test('fire while all members are down', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    await prometheus.raises(['VarveNoNodeServes'], () => Promise.all(members.map((member) => cluster.kill(member))))
    await Promise.all(members.map((member) => cluster.restart(member)))
    await prometheus.resolves(['VarveNoNodeServes'])
  })

  test('fire while one more failure would stop the cluster', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    await prometheus.raises(['VarveClusterAtRisk'], () => cluster.kill(members[2]))
    await succeeds('varve cluster status', members[1], 'One more failure would stop the cluster')
    await cluster.restart(members[2])
    await prometheus.resolves(['VarveClusterAtRisk'])
  })

  test('fire while the lookup of a name is slow', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    const [first, second, third] = members
    const slow = join(scratch(), 'slow.mjs')
    writeFileSync(
      slow,
      `import dns from 'node:dns'
      const { lookup } = dns
      dns.lookup = (host, ...rest) => setTimeout(lookup, host === 'member3.test' ? 1500 : 0, '127.0.0.1', ...rest)
      await import(${JSON.stringify(program)})`
    )
    await prometheus.raises(['VarveLookupSlow'], async () => {
      for (const member of members) {
        await cluster.kill(member)
        cluster.configure(member, (text) => {
          const { server, replication, ...config } = parse(text)
          if (member === third) replication.advertise = `member3.test:${replication.port}`
          return stringify({ ...config, replication, server: { ...server, insecure: true } })
        })
      }
      await Promise.all(members.map((member) => cluster.restart(member, slow)))
      const known = () => readFileSync(join(first.directory, 'cluster.json'), 'utf8')
      await expect.poll(known, patiently).toContain('member3.test')
      await cluster.kill(third)
    })
    await succeeds('varve cluster status', second, 'The lookup of the name of member 3 is slow')
  })

  test('fire while a snapshot is slower than the writes', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    await prepareSlowSnapshots(cluster)
    const prometheus = await Prometheus.start(httpPorts)
    await cluster.kill(members[2])
    await prometheus.raises(['VarveSnapshotTakesLong'], () => returnEmpty(cluster, members[2]))
    await prometheus.raises(['VarveCannotCatchUp'], () => {
      const writer = setInterval(() => void putLarge(cluster, 0).catch(() => undefined), 250)
      onTestFinished(() => clearInterval(writer))
    })
  })

  test.runIf(skipUnless('disk full on a disk of its own', isRoot, 'needs root for a mount'))(
    'fire while a member has no room for a snapshot',
    async () => {
      const { cluster, members, httpPorts } = await startCluster()
      await prepareSlowSnapshots(cluster)
      const prometheus = await Prometheus.start(httpPorts)
      const [first, , small] = members
      await cluster.kill(small)
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'tmpfs', small.directory])
      onTestFinished(() => void execFileSync('umount', ['-l', small.directory]))
      await prometheus.raises(['VarveNoRoomForSnapshot'], () => returnEmpty(cluster, small))
      await succeeds('varve cluster status', first, 'of disk space for a snapshot')
    }
  )

  test.runIf(skipUnless('failing syncs', canTrace, 'needs strace and root'))(
    'fire while the disk of a member is slow',
    async () => {
      const { members, httpPorts } = await startCluster()
      const prometheus = await Prometheus.start(httpPorts)
      await prometheus.raises(['VarveDiskSlow'], async () => {
        await disturbSyncs(members[2], 'delay_enter=400ms')
        const writer = setInterval(() => void write(members[0], 1).catch(() => undefined), 200)
        onTestFinished(() => clearInterval(writer))
      })
      await succeeds('varve cluster status', members[1], 'Member 3 has a slow disk')
    }
  )

  test('fire when a read of a single server finds damage', async () => {
    const path = scratch()
    const directory = join(path, 'data')
    const db = await open(directory)
    for (let i = 0; i < 100; i++) await db.put(`key${i}`, Buffer.from(noiseBytes(i, 500)).toString('hex'))
    await db.flush()
    await db.close()
    const table = join(directory, readdirSync(directory).find((name) => name.endsWith('.sst')) ?? '')
    writeFileSync(table, readFileSync(table).fill(0, 30_000, 30_010))
    const place = await startAlone({}, path)
    const prometheus = await Prometheus.start([place.httpPort])
    await using wire = await connect(place)
    const keys = Array.from({ length: 100 }, (_, i) => `key${i}`)
    await expect(wire.call('MGET', ...keys)).rejects.toThrow('.sst')
    await expect.poll(() => prometheus.query(`ALERTS{alertname='VarveDatabaseDamaged'}`), patiently).toHaveLength(1)
  })

  test('fire while a member waits for the others at its start', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    const [first, second] = members
    await Promise.all(members.map((member) => cluster.kill(member)))
    await prometheus.raises(['VarveStartTakesLong'], () => void cluster.restart(first))
    await succeeds('curl http://127.0.0.1:9080/readyz', first, 'no connection to member 2')
    await cluster.restart(second)
    await prometheus.resolves(['VarveStartTakesLong'])
  })

  test('fire when the leader changes five times', async () => {
    const { cluster, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    const transfer = async () => follow('varve cluster transfer', (await cluster.leader()) as Member)
    await prometheus.raises(['VarveLeaderChangesOften'], async () => {
      for (let i = 0; i < 5; i++) await expect.poll(transfer, patiently).toMatchObject({ code: 0 })
    })
  })

  test('fire while a member is far behind', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    await cluster.kill(members[2])
    const leader = (await cluster.leader()) as Member
    await prometheus.raises(['VarveFollowerBehind'], () => write(leader, 10_100))
    await succeeds('varve cluster status', leader, 'lag 101')
    await cluster.restart(members[2])
    await prometheus.resolves(['VarveFollowerBehind'])
  })

  test('fire while a drained member is not restarted', async () => {
    const { members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    await prometheus.raises(['VarveDrainForgotten'], () => succeeds('varve cluster drain 2 --wait 600', members[0]))
    await succeeds('varve cluster drain 2 --cancel', members[0])
    await prometheus.resolves(['VarveDrainForgotten'])
  })

  test('fire when a table of a member is damaged', async () => {
    const { members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    const [first, { directory }] = members
    await prometheus.raises(['VarveTableDamaged'], () => {
      for (const name of readdirSync(directory))
        if (name.endsWith('.sst')) writeFileSync(join(directory, name), 'damage', { flag: 'r+' })
      return follow('varve cluster verify', first)
    })
    await succeeds('varve cluster verify', first, 'the same data')
  })

  test('fire while the clock of a member is wrong', async () => {
    const { cluster, members, httpPorts } = await startCluster()
    const prometheus = await Prometheus.start(httpPorts)
    const ahead = join(scratch(), 'ahead.mjs')
    writeFileSync(
      ahead,
      `const { now } = Date; Date.now = () => now() + 5000; await import(${JSON.stringify(program)})`
    )
    const restart = (cli: string) => cluster.kill(members[2]).then(() => cluster.restart(members[2], cli))
    await prometheus.raises(['VarveClockWrong'], () => restart(ahead))
    await restart(program)
    await prometheus.resolves(['VarveClockWrong'])
  })

  test.runIf(skipUnless('disk full on a disk of its own', isRoot, 'needs root for a mount'))(
    'fire as a disk fills',
    async () => {
      const disk = scratch()
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=128m', 'tmpfs', disk])
      onTestFinished(() => void execFileSync('umount', ['-l', disk]))
      const place = await startAlone({}, disk)
      const prometheus = await Prometheus.start([place.httpPort])
      const fill = (share: number): void => {
        const { bavail, bsize } = statfsSync(disk)
        appendFileSync(join(disk, 'filler'), Buffer.alloc(Math.floor(bavail * share) * bsize))
      }
      await prometheus.raises(['VarveDiskFillsUp'], () => fill(0.5))
      await prometheus.raises(['VarveDiskFull'], () => {
        fill(0.7)
        return expect(write(place, 100, 2 ** 20)).rejects.toMatchObject({ word: 'MISCONF' })
      })
      rmSync(join(disk, 'filler'))
      await prometheus.resolves(['VarveDiskFull'])
    }
  )

  test.runIf(skipUnless('failing syncs', canTrace, 'needs strace and root'))('fire when a sync fails', async () => {
    const place = await startAlone({ VARVE_STORAGE_DURABILITY: 'sync' })
    const prometheus = await Prometheus.start([place.httpPort])
    const repairDisk = await disturbSyncs(place, 'error=EIO')
    await prometheus.raises(['VarveLogFailed'], () => expect(write(place, 1)).rejects.toThrow())
    await repairDisk()
    await place.server.end('SIGTERM')
    await succeeds('varve verify ./data', place)
  })

  test.runIf(skipUnless('failing syncs', canTrace, 'needs strace and root'))(
    'fire when the disk is too slow',
    async () => {
      const place = await startAlone({ VARVE_STORAGE_DURABILITY: 'os' })
      const prometheus = await Prometheus.start([place.httpPort])
      await disturbSyncs(place, 'delay_enter=10s')
      await prometheus.raises(['VarveWritersWait'], () => void write(place, 2_000, 2 ** 18).catch(() => undefined))
    }
  )

  test.runIf(skipUnless('failing syncs', canTrace, 'needs strace and root'))('fire while a sync hangs', async () => {
    const place = await startAlone()
    const prometheus = await Prometheus.start([place.httpPort])
    const repairDisk = await disturbSyncs(place, 'delay_enter=600s')
    await prometheus.raises(['VarveDiskStalled'], () => write(place, 1))
    await succeeds('curl http://127.0.0.1:9080/readyz', place, 'stall: a sync of the log has waited')
    expect(place.server.output).toContain('"event":"disk-stalled"')
    await repairDisk()
    await prometheus.resolves(['VarveDiskStalled'])
    await succeeds('curl http://127.0.0.1:9080/readyz', place, 'ok')
    expect(place.server.output).toContain('"event":"disk-back"')
  })

  test('fire while the process is throttled', async () => {
    const place = await startAlone()
    const prometheus = await Prometheus.start([place.httpPort])
    let timer: NodeJS.Timeout | undefined
    let ticks = 0
    await prometheus
      .raises(['VarveEventLoopSlow'], () => {
        timer = setInterval(() => place.server.signal(ticks++ % 2 === 0 ? 'SIGSTOP' : 'SIGCONT'), 200)
      })
      .finally(() => clearInterval(timer))
    place.server.signal('SIGCONT')
    await succeeds("echo 'SLOWLOG GET' | varve shell", place)
    await prometheus.resolves(['VarveEventLoopSlow'])
  })

  test('fire while backups fail', async () => {
    const place = await startAlone({ VARVE_BACKUP_EVERY: '2s' })
    const prometheus = await Prometheus.start([place.httpPort])
    await prometheus.raises(['VarveBackupOverdue'], () => {
      renameSync(place.backups, `${place.backups}.away`)
      writeFileSync(place.backups, '')
    })
    expect(await follow('varve backup', place)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(place.backups)
    })
    rmSync(place.backups)
    await succeeds('varve backup', place)
    await prometheus.resolves(['VarveBackupOverdue'])
  })

  test('fire while an import is open and does not run', async () => {
    const place = await startAlone()
    const prometheus = await Prometheus.start([place.httpPort])
    await using wire = await connect(place)
    await prometheus.raises(['VarveImportForgotten'], () => wire.call('VARVE.IMPORT', 'CLAIM', 'stopped', ''))
    await succeeds('varve status', place, '--detach')
    await wire.call('VARVE.IMPORT', 'END', 'stopped')
    await prometheus.resolves(['VarveImportForgotten'])
  })

  test('fire while a certificate has ten days left, or its key is missing', async () => {
    const directory = scratch()
    const { cert, key } = makeCertificates(directory, 90).first
    const place = await startAlone({ VARVE_TLS_CERT: cert, VARVE_TLS_KEY: key })
    const prometheus = await Prometheus.start([place.httpPort])
    const renew = (days: number): void => {
      makeCertificates(directory, days)
      place.server.signal('SIGHUP')
    }
    await prometheus.raises(['VarveCertificateExpires'], () => renew(10))
    await prometheus.raises(['VarveCertificateFault'], () => rmSync(key))
    renew(90)
    await prometheus.resolves(['VarveCertificateExpires', 'VarveCertificateFault'])
  })
})
