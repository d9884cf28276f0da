// The checks of `varve doctor` on the machine: Node.js, the addon, the limit of file descriptors, the clock, and the
// disk of a directory.

import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { type FileHandle, open, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { about, inspectSyncs, type SyncMethod } from '../../../lib/internal/tools.ts'
import { connectionsDefault, connectionsFor, descriptorLimit } from '../../base/config/machine.ts'
import { nodeVersionMin } from '../../base/config/version.ts'
import { diskSpaceAt } from '../../base/files/free-bytes.ts'
import { codeOf, messageOf } from '../../tooling/terminal/exit.ts'
import { sizeText } from '../../tooling/terminal/output.ts'
import { bad, type Finding, warning, well } from './finding.ts'

/** If `directory` does not exist, the disk of its nearest existing parent is checked. */
export async function machineFindings(directory: string): Promise<readonly Finding[]> {
  const place = existingParent(directory)
  return [nodeFinding(), await addonFinding(), descriptorFinding(), clockFinding(), ...(await diskFindings(place))]
}

function existingParent(path: string): string {
  let place = path
  while (!existsSync(place) && dirname(place) !== place) place = dirname(place)
  return place
}

/** The loader has refused earlier major versions. Bun and Deno report a version of Node.js that they do not contain. */
export function nodeFinding({ node, bun, deno }: NodeJS.Dict<string> = process.versions): Finding {
  const text = `v${node} on ${process.platform}-${process.arch}`
  const oldest = nodeVersionMin()
  if (bun || deno || oldest.localeCompare(String(node), 'en', { numeric: true }) <= 0) return well('node', text)
  return bad(
    'node',
    `${text} has a critical fault in JSON.parse (CVE-2026-143945): malformed JSON, as from a client, can crash the ` +
      `process or run code in it. Upgrade to Node.js ${oldest} or later`
  )
}

async function addonFinding(): Promise<Finding> {
  try {
    const { crc32c, contract } = about
    return well('addon', `${loadedAddon() ?? 'loaded'}, contract ${contract}, crc32c by ${crc32c}`)
  } catch (error) {
    return bad('addon', messageOf(error).split('\n', 1)[0] ?? '')
  }
}

/** The path of the loaded addon, if the system reports it. */
function loadedAddon(): string | undefined {
  return /\s(\/\S*varve[^/\s]*\.node)$/m.exec(readIfThere('/proc/self/maps'))?.[1]
}

function readIfThere(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}

/** Enough for open tables, client connections and a reserve. */
const descriptorsMin = 4_096

function descriptorFinding(): Finding {
  const limit = descriptorLimit()
  if (limit === undefined) return warning('descriptors', 'not checked: the system does not report its limit')
  const connections = connectionsFor({}, { descriptors: limit, memoryBytes: Number.POSITIVE_INFINITY })
  const text = `at most ${Number.isFinite(limit) ? limit : 'unlimited'}`
  const advice = 'raise the limit with: ulimit -n 65536'
  if (limit < descriptorsMin) return warning('descriptors', `${text}; for many connections ${advice}`)
  if (connections === connectionsDefault.most) return well('descriptors', text)
  return well('descriptors', `${text}, enough for ${connections} connections; for more, ${advice}`)
}

// Every release is newer than this time, so a clock that shows an earlier one is wrong.
const earliestTime = Date.UTC(2026, 0, 1)

function clockFinding(): Finding {
  const now = new Date()
  const text = now.toISOString()
  if (now.getTime() < earliestTime)
    return bad('clock', `${text} is in the past, so entries would not expire in time. Set the clock`)
  return well('clock', text)
}

async function diskFindings(place: string): Promise<Finding[]> {
  try {
    return [await spaceFinding(place), fileSystemFinding(place), await syncFinding(place)]
  } catch (error) {
    return [bad('disk', `${place}: ${messageOf(error)}`)]
  }
}

const freeMinBytes = 2 ** 30
const freeMinShare = 0.1

async function spaceFinding(place: string): Promise<Finding> {
  const space = await diskSpaceAt(place)
  if (space === undefined) return warning('space', 'not checked: the file system has no limit, or does not report it')
  const { freeBytes, totalBytes } = space
  const text = `${sizeText(freeBytes)} free of ${sizeText(totalBytes)}`
  const isLow = freeBytes < freeMinBytes || freeBytes < totalBytes * freeMinShare
  return isLow ? warning('space', `${text}; writes are refused when the disk is full`) : well('space', text)
}

const remote = /^(nfs\d?|cifs|smb\d?|9p|fuse\.sshfs|afs|ceph|glusterfs)$/

/** Mount options with which a sync returns before the data is on disk. */
const syncless = /^(volatile|nobarrier|barrier=0)$/

function fileSystemFinding(place: string): Finding {
  const mount = mountOf(realpathSync(place), readIfThere('/proc/mounts'))
  if (mount === undefined) return warning('file system', 'not checked: the system does not report its type')
  const { type, options } = mount
  const option = options.find((one) => syncless.test(one))
  if (option !== undefined) {
    return warning(
      'file system',
      `${type} is mounted with ${option}: a power cut may lose synced writes. Mount it without this option`
    )
  }
  if (remote.test(type)) {
    return warning('file system', `${type} is a network file system: locks and syncs may not work. Use a local disk`)
  }
  if (type === 'tmpfs' || type === 'ramfs')
    return warning('file system', `${type} is in memory: all data is lost when the machine restarts`)
  return well('file system', type)
}

interface Mount {
  readonly type: string
  readonly options: readonly string[]
}

export const fileSystemType = (path: string, mounts: string): string | undefined => mountOf(path, mounts)?.type

function mountOf(path: string, mounts: string): Mount | undefined {
  let longest = ''
  let mount: Mount | undefined
  for (const line of mounts.split('\n')) {
    const [, place, type, options = ''] = line.split(' ')
    if (place === undefined || type === undefined) continue
    // /proc/mounts writes spaces and other special characters as octal escapes such as \040.
    const at = place.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)))
    const isOn = path === at || path.startsWith(at.endsWith('/') ? at : `${at}/`)
    // Of two mounts at the same path, the later one covers the earlier one.
    if (!isOn || at.length < longest.length) continue
    longest = at
    mount = { type, options: options.split(',') }
  }
  return mount
}

const syncCount = 20
const slowSyncMs = 10
const implausibleSyncMs = 0.005

async function syncFinding(place: string): Promise<Finding> {
  const path = join(place, `.varve-doctor-${process.pid}`)
  let file: FileHandle | undefined
  try {
    file = await open(path, 'wx')
    const times: number[] = []
    for (let i = 0; i < syncCount; i++) {
      await file.write(Buffer.alloc(4_096, i))
      const start = performance.now()
      await file.datasync()
      times.push(performance.now() - start)
    }
    return judgedSync(
      times.sort((a, b) => a - b),
      await inspectSyncs(place)
    )
  } catch (error) {
    if (codeOf(error) === 'EACCES' || codeOf(error) === 'EROFS') return bad('sync', `${place} is not writable`)
    throw error
  } finally {
    await file?.close()
    await rm(path, { force: true })
  }
}

function judgedSync(times: readonly number[], { isDirect, reason }: SyncMethod): Finding {
  const median = times[Math.floor(times.length / 2)] ?? 0
  const way = isDirect ? 'direct' : 'fdatasync'
  const verdict =
    median > slowSyncMs
      ? ': synced writes will be slow'
      : median < implausibleSyncMs
        ? ': so fast that the disk may ignore syncs'
        : ''
  const text =
    `a write reaches the disk in ${median.toFixed(2)} ms (median of ${times.length})${verdict}; ` +
    `the log uses ${isDirect ? 'direct writes' : 'fdatasync'}: ${reason}`
  return { name: 'sync', state: verdict === '' ? 'ok' : 'warning', text, way, reason }
}
