// A member of a cluster with more data than memory is replaced under constant writes. Its transfer is interrupted twice,
// and the leader is killed during it. A relay before the new member counts all bytes that the others send to it.

import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { withContainer, withProcess } from '../support/contained.mjs'
import { gp3 } from '../support/container.mjs'
import { waitFor, withNodes } from '../support/nodes.mjs'
import { fileBytes, hundredths, limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { withDisks } from './replace/disks.mjs'
import { Writes } from './replace/writes.mjs'

const work = new URL('replace/process.mjs', import.meta.url)
const keyBytes = 16
const valueBytes = 1000
const ids = [1, 2, 3]
const replaced = 3
const warmUpMs = sized(3000, 100)
const megabytes = (bytes) => Math.round(bytes / 1e6)
const secondsSince = (startMs) => hundredths((performance.now() - startMs) / 1000)

/** Each member has a container, and so its own memory and its own speed of the disk. */
const withContainers = (limitsAt, use, made = []) =>
  made.length === ids.length
    ? use(made)
    : withContainer(limitsAt(ids[made.length]), (container) => withContainers(limitsAt, use, [...made, container]))

async function step(name, run) {
  const startMs = performance.now()
  console.log(`${name} …`)
  const result = await run()
  console.log(`  took ${secondsSince(startMs)} s`)
  return result
}

/** Interrupts the transfer after each quarter of the data. Returns the times of the pause. */
async function disturb({ nodes, relay, writes, dataBytes }, token) {
  const quarter = async (fault) => {
    let isHeld = false
    const held = relay.call('holdAfter', dataBytes / 4).then(() => (isHeld = true))
    await Promise.race([held, waitFor('a quarter of the transfer', () => isHeld)])
    console.log(`  after ${megabytes(await relay.call('bytes'))} MB: ${fault}`)
  }
  await quarter('the new member is killed and started again')
  await nodes.kill(replaced)
  await relay.call('cut')
  nodes.start(replaced, token)

  await quarter('its connections are cut')
  await relay.call('cut')

  await quarter('the leader is killed and started again')
  const leader = await nodes.leader()
  const startMs = performance.now()
  await nodes.kill(leader)
  const killedMs = performance.now()
  nodes.start(leader)
  await relay.call('release')
  return { startMs, endMs: await waitFor('the end of the pause', () => writes.resumedMs(killedMs)) }
}

async function replace(site) {
  const { nodes, relay } = site
  await nodes.kill(replaced)
  // The timed writes share this event loop.
  await rm(nodes.directory(replaced), { recursive: true })
  const token = await nodes.use(await nodes.leader(), (redis) => redis.call('VARVE.CLUSTER', 'REPLACE', replaced))
  site.stepBack()
  const startMs = performance.now()
  nodes.start(replaced, token)
  const pause = await disturb(site, token)
  await waitFor('the promotion', async () => {
    const status = await nodes.status(await nodes.leader())
    return status?.members.some(({ name, role }) => name === String(replaced) && role !== 'learner')
  })
  return { startMs, endMs: performance.now(), pause, sentBytes: await relay.call('bytes') }
}

function figuresOf(writes, quietMs, { startMs, endMs, pause, sentBytes }, dataBytes) {
  const isDuring = ({ sentMs }) => sentMs >= startMs && sentMs < endMs
  const isPaused = (write) => write.endMs >= pause.startMs && write.sentMs < pause.endMs
  const newBytes = writes.figures(isDuring).bytes
  return {
    dataBytes,
    newBytes,
    sentBytes,
    sentRatio: hundredths(sentBytes / (dataBytes + newBytes)),
    catchUpSeconds: hundredths((endMs - startMs) / 1000),
    pauseSeconds: hundredths((pause.endMs - pause.startMs) / 1000),
    refused: writes.figures(() => true).refused,
    before: writes.figures(({ sentMs }) => sentMs >= quietMs.start && sentMs < quietMs.end),
    during: writes.figures((write) => isDuring(write) && !isPaused(write)),
    paused: writes.figures(isPaused)
  }
}

function print({ before, during, paused, ...totals }) {
  console.table({ before, during, paused })
  console.table(totals)
}

async function measure({ nodes, relay, containers, prefixes, replication, shape, perSecond, seconds, disks }) {
  await nodes.whole()
  await nodes.killAll('SIGTERM')
  const dataBytes = fileBytes(nodes.directory(1), '.sst')
  replication.all = {}
  for (const container of containers) container?.throttle(gp3)
  nodes.startAll()
  await nodes.whole()
  await waitFor('another leader than the replaced member', async () => {
    if ((await nodes.leader()) !== replaced) return true
    await nodes.use(replaced, (redis) => redis.call('VARVE.CLUSTER', 'TRANSFER', 1)).catch(() => {})
  })
  replication[replaced] = { advertise: `127.0.0.1:${await relay.call('listen', nodes.peerPort(replaced))}` }

  const writes = new Writes(nodes, shape, perSecond, disks !== undefined)
  const quietMs = { start: performance.now() + warmUpMs, end: performance.now() + warmUpMs + 1000 * seconds }
  await step('Writes without a transfer', () => sleep(quietMs.end - performance.now()))
  const fullestBefore = disks?.takeFullest()
  // On a machine of its own, the new member would take no processor from the voters. `nice` does not achieve that,
  // because a voter that wakes up may still wait for the end of the new member's time slice.
  const stepBack = () => containers[replaced - 1] && prefixes[replaced - 1].push('chrt', '--idle', '0')
  const replacing = () => replace({ nodes, relay, writes, dataBytes, stepBack })
  const transfer = await step(`Member ${replaced} is replaced`, replacing).finally(() => writes.end())

  const figures = figuresOf(writes, quietMs, transfer, dataBytes)
  print(figures)
  const fullestBytes = disks && { before: fullestBefore, during: disks.takeFullest() }
  for (const [when, bytes] of Object.entries(fullestBytes ?? {}))
    console.log(
      `The disks of ${megabytes(disks.bytes)} MB held up to ${bytes.map(megabytes).join(', ')} MB ${when} the replacement.`
    )

  for (const container of containers) container?.throttle(undefined)
  await nodes.whole()
  const lost = await step('Each member reads all writes', () => Promise.all(ids.map((id) => writes.lostAt(id))))
  console.log(`  acknowledged writes that they lack: ${lost.join(', ')}`)
  await step('The members compare all their data', () => nodes.verify())
  return { ...figures, diskBytes: disks?.bytes, fullestBytes, lost }
}

function limitsOf({ sentRatio, refused, before, during, lost }) {
  return [
    limit('bytes sent, in relation to the data and the new writes', sentRatio, 1.5, ''),
    limit(
      'p99 of writes during the transfer',
      during.p99Ms,
      hundredths(3 * before.p99Ms),
      'ms',
      hundredths(2 * before.p99Ms)
    ),
    limit('failed writes outside of the pause', before.failed + during.failed, 0, ''),
    limit('writes that were refused for a full disk', refused, 0, ''),
    ...ids.map((id) => limit(`acknowledged writes that member ${id} lacks`, lost[id - 1], 0, ''))
  ]
}

export function run(options) {
  const { flags, directory, entries, UsageError } = options
  if (flags?.percent === undefined) return runOn(undefined, options)
  const percent = Number(flags.percent)
  if (!(percent > 100 && Number.isFinite(percent)))
    throw new UsageError('--percent takes a number above 100, such as 160.')
  const bytes = Math.ceil((entries * (keyBytes + valueBytes) * percent) / 100)
  const paths = ids.map((id) => join(directory, `disk${id}`))
  return withDisks(paths, bytes, (takeFullest) => runOn({ paths, bytes, takeFullest }, options))
}

function runOn(disks, { directory, entries, count, seconds = sized(60, 0.2), memoryMiB = 512, UsageError }) {
  if (!(seconds > 0)) throw new UsageError('--seconds takes a positive number.')
  const perSecond = count ?? sized(2000, 50)
  const shape = { entries, keyBytes, valueBytes }
  const diskOf = (id) => disks?.paths[id - 1] ?? directory
  const directoryOf = (id) => join(diskOf(id), `data${id}`)
  const limitsAt = (id) => ({ memoryBytes: memoryMiB * 2 ** 20, directory: diskOf(id), UsageError })
  return withContainers(limitsAt, async (containers) => {
    // In the container of its member, the load leaves no more in the page cache than that member may have.
    await step(`Loading ${(entries * valueBytes) / 1e6} MB`, () =>
      withProcess(containers[0], work, ({ call }) => call('load', { directory: directoryOf(1), shape }))
    )
    console.log('The other members receive the data …')
    // Only the preparation has a higher rate than the default.
    const replication = { all: { snapshot_rate: '4GiB' } }
    const prefixes = containers.map((container) => container?.prefix ?? [])
    const options = {
      directoryOf,
      prefixOf: (id) => prefixes[id - 1],
      config: (id) => ({ replication: { ...replication.all, ...replication[id] } })
    }
    const setting = { containers, prefixes, replication, shape, perSecond, seconds, disks }
    const figures = await withProcess(undefined, work, (relay) =>
      withNodes(directory, (nodes) => measure({ nodes, relay, ...setting }), options)
    )
    return { limits: limitsOf(figures), valueBytes, memoryMiB, perSecond, figures }
  })
}
