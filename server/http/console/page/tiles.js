// The tiles at the top of the overview. Each has a figure, and a line that qualifies it.
import { archiveFault } from './archive.js'
import { clusterFault } from './members.js'
import { shardFaults } from './shards.js'
import { byId, count, element, percent, setChildren, size, timeOf } from './shared.js'

const counted = (number, one, many = `${one}s`) => `${count(number)} ${number === 1 ? one : many}`
const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1)

/** A count of keys from the server. */
export const keysText = ({ keys, isExact }) => (keys === undefined ? '…' : `${isExact ? '' : '≈ '}${count(keys)}`)

const damaged = { text: 'Damaged', line: 'Some reads fail: run varve verify', tone: 'bad' }

/** The most urgent fault comes first. `faults` are those of /readyz. */
function faultOf({ tree: { health, isDamaged }, faults: [fault], isOverQuota, archive, cluster, shard, openImport }) {
  const ofCluster = cluster && clusterFault(cluster.health)
  const [shardFault] = shardFaults(shard)
  const takesWrites = health === 'ok' || health === 'slowed'
  if (fault !== undefined) return { text: takesWrites ? 'Not ready' : 'Writes refused', line: capital(fault) }
  if (isDamaged) return damaged
  if (isOverQuota) return { text: 'Writes refused', line: 'The data exceeds maxmemory: delete keys, or raise it' }
  if (health === 'slowed' && ofCluster?.tone !== 'bad')
    return { text: 'Writes slowed', line: 'Compactions do not keep up' }
  if (archiveFault(archive) !== undefined) return { text: 'Not archived', line: archiveFault(archive) }
  if (shardFault !== undefined) return { text: 'Check the shards', line: shardFault }
  if (openImport !== undefined) return { text: 'Import open', line: 'Keys do not expire' }
  return ofCluster
}

const healthy = { text: 'Healthy', line: 'All checks pass', tone: 'good' }
const healthOf = (state) => ({ name: 'Health', tone: 'bad', ...(faultOf(state) ?? healthy) })

function leaderOf({ cluster }) {
  if (cluster === undefined) return { name: 'Mode', text: 'Stand-alone', line: 'No cluster' }
  const leader = cluster.members.find(({ role }) => role === 'leader')
  const online = cluster.members.filter(({ isOnline }) => isOnline).length
  const line = `${online} of ${counted(cluster.members.length, 'member')} online`
  if (leader === undefined) return { name: 'Leader', text: 'None', line, tone: 'bad' }
  return { name: 'Leader', text: leader.isOwn ? 'This node' : `Member ${leader.name}`, line }
}

function keysOf({ keyCount, shard }, noun) {
  if (keyCount === undefined) return { name: 'Keys', text: '–', line: 'Needs access to all keys' }
  return {
    name: 'Keys',
    text: keysText(keyCount),
    line: `In ${counted(keyCount.spaces, noun)}${shard === undefined ? '' : ' of this shard'}`
  }
}

function diskOf({ tree: { levels, logBytes, disk }, figures }) {
  const bytes = levels.reduce((sum, level) => sum + level.bytes, logBytes)
  const free = disk.freeBytes === undefined ? [] : [`${size(disk.freeBytes)} free`]
  const full = figures?.fullPercent === undefined ? [] : [`${percent(figures.fullPercent)} of maxmemory`]
  return {
    name: 'Tables and log',
    text: size(bytes),
    line: [...free, ...full].join(', ')
  }
}

function serverTiles(state, { rate, p50, p99 }) {
  const { residentBytes, usedBytes, cpuPercent, hits, misses, evicted, waitingClients } = state.figures
  return [
    healthOf(state),
    keysOf(state, 'database'),
    { name: 'Memory', text: size(residentBytes), line: `${size(usedBytes)} in use` },
    { name: 'CPU', text: percent(cpuPercent), line: 'Of one core' },
    diskOf(state),
    leaderOf(state),
    { name: 'Clients', text: count(state.connections), line: `${count(waitingClients)} blocked` },
    { name: 'Requests', text: rate === undefined ? '–' : `${count(rate)}/s`, line: 'Over the last 10 s' },
    { name: 'Latency, p99', text: p99, line: `p50: ${p50}` },
    {
      name: 'Hit rate',
      text: hits + misses === 0 ? '–' : percent((100 * hits) / (hits + misses)),
      line: `Of ${counted(hits + misses, 'read')}${evicted > 0 ? `, ${counted(evicted, 'key')} evicted` : ''}`
    }
  ]
}

function directoryTiles(state) {
  const { fault, readMs, indexes } = state.directory
  const unready = indexes.filter(({ isComplete }) => !isComplete).length
  const status = { name: 'Directory', text: 'Read-only', line: 'Follows new writes' }
  const failure = { text: 'Unreadable', line: `Last read at ${timeOf(readMs)}`, tone: 'bad' }
  return [
    { ...status, ...(state.tree.isDamaged && damaged), ...(fault !== undefined && failure) },
    keysOf(state, 'space'),
    { name: 'Indexes', text: count(indexes.length), line: unready === 0 ? '' : `${count(unready)} incomplete` },
    diskOf(state)
  ]
}

const tileOf = ({ name, text, line, tone = '' }) =>
  element(
    'div',
    { id: `tile-${name.toLowerCase().replace(/\W+/g, '-')}` },
    element('dt', {}, name),
    element('dd', { className: `figure ${tone}` }, text),
    element('dd', { className: 'note' }, line)
  )

export function showTiles(state, requests) {
  const tiles = state.directory === undefined ? serverTiles(state, requests) : directoryTiles(state)
  setChildren(byId('tiles'), tiles.map(tileOf))
}

/** The first tile is the one for the health. */
export function showSilence(sinceMs) {
  const first = byId('tiles').firstElementChild
  const line = `The figures are from ${timeOf(sinceMs)}`
  first.replaceWith(tileOf({ name: first.firstElementChild.textContent, text: 'Unavailable', line, tone: 'bad' }))
}
