// `varve status`: prints the state of a server.

import { Command } from 'commander'
import { shardOf, slotsOfShard } from '../base/topology/shards/map.ts'
import { sizeOf } from '../base/topology/shards/slot-set.ts'
import { openImportNote, phaseNamed } from '../core/store/open-import.ts'
import { countedKeysMax } from '../core/store/store.ts'
import { addClientFlags, type ClientFlags, withClient } from '../tooling/connection/address.ts'
import { pairsIn, textIn } from '../tooling/connection/replies.ts'
import { mapAt } from '../tooling/connection/shards.ts'
import { isReplyError, type Wire } from '../tooling/connection/wire.ts'
import { capital } from '../tooling/terminal/exit.ts'
import { examples, print, printJson, sizeText } from '../tooling/terminal/output.ts'

interface Field {
  /** The name and the value in JSON. */
  readonly name: string
  readonly value: string | number | object
  readonly line: string
}

export const statusCommand = (): Command =>
  addClientFlags(new Command('status'))
    .description('print the state of a server: its role, connections, keys, size, health and uptime')
    .addHelpText('after', examples('varve status', 'varve status --json'))
    .action((flags: ClientFlags) =>
      withClient(flags, async (wire) => {
        const status = pairsIn(await wire.call('STATUS'))
        const hasLeader = !status.some(([name]) => name === 'last_leader')
        const fields = [
          ...status.map(([name, value]) => ({ name: camel(name), value, line: `${titled(name)}: ${value}` })),
          ...(await fieldsOfShard(wire)),
          ...(await fieldsOfInfo(wire, hasLeader))
        ]
        if (flags.json) printJson(Object.fromEntries(fields.map(({ name, value }) => [name, value])))
        else for (const { line } of fields) print(line)
      })
    )

async function fieldsOfShard(wire: Wire): Promise<Field[]> {
  const told = await mapAt(wire).catch(unlessRefused)
  if (told === undefined) return []
  const name = shardOf(told.map, told.ownId)?.name ?? '(removed)'
  const slots = sizeOf(slotsOfShard(told.map, told.ownId))
  return [
    { name: 'shard', value: name, line: `Shard: ${name} ("varve shards status" shows all shards)` },
    { name: 'slots', value: slots, line: `Slots: ${slots}` }
  ]
}

/** Leaves out what the user may not see. */
async function fieldsOfInfo(wire: Wire, hasLeader: boolean): Promise<Field[]> {
  const info = textIn(await wire.call('INFO').catch(unlessRefused))
  if (info === undefined) return []
  const named = (name: string): string | undefined => new RegExp(`^${name}:(.+)$`, 'm').exec(info)?.[1]
  const [size, uptime] = ['used_memory_dataset', 'uptime_in_seconds'].map(named)
  const canRead = hasLeader && named('member_stale') !== '1'
  const counts = [...info.matchAll(/^db\d+:keys=(\d+)/gm)].map(([, count]) => Number(count))
  const fields: Field[] = []
  if (counts.length > 0 || (canRead && (await seesAllKeys(wire)))) {
    const keys = counts.reduce((sum, count) => sum + count, 0)
    const isEstimate = counts.some((count) => count > countedKeysMax)
    fields.push({ name: 'keys', value: keys, line: `Keys: ${keys}${isEstimate ? ' (estimate)' : ''}` })
  }
  if (size !== undefined) fields.push({ name: 'sizeBytes', value: +size, line: `Size: ${sizeText(+size)}` })
  const health = healthOf(named, hasLeader)
  if (health !== undefined) fields.push({ name: 'health', value: health, line: `Health: ${health}` })
  if (named('encrypted') === '1') fields.push(encryptionField(info))
  if (named('archive_lacks_key') === '1') fields.push({ name: 'archive', value: 'lacks key', line: lacksKeyLine })
  if (named('archive_state') === 'conflict') fields.push({ name: 'archive', value: 'conflict', line: conflictLine })
  const phase = phaseNamed(named('import_phase'))
  if (phase !== undefined)
    fields.push({ name: 'importPhase', value: phase, line: `Import: ${phase}. ${openImportNote(phase)}` })
  if (uptime !== undefined) fields.push({ name: 'uptimeSeconds', value: +uptime, line: `Uptime: ${timeText(+uptime)}` })
  return fields
}

const conflictLine =
  'Archive: it has another writer, so this server refuses writes. Restore the archive, or keep the data of this server ' +
  'with "npx --no-install varve backup --take-over-archive".'

const lacksKeyLine =
  'Archive: it is encrypted and this server has no key, so it cannot upload. Stop the server, run ' +
  '"npx --no-install varve encrypt" on its directory, and set storage.encryption_key_file. If you want a plain ' +
  'archive, run "npx --no-install varve decrypt" instead.'

function encryptionField(info: string): Field {
  const listed = (name: string) => [...info.matchAll(new RegExp(`^${name}\\d+:(.+)$`, 'gm'))].map(([, path]) => path)
  const plainPaths = listed('plain_path')
  const uncheckedPaths = listed('unchecked_path')
  const areAllFilesEncrypted = plainPaths.length + uncheckedPaths.length === 0
  const archiveNeedsOtherKey = /^archive_needs_other_key:1/m.test(info)
  const exceptions = [...plainPaths, ...uncheckedPaths.map((path) => `${path} (not checked)`)]
  const files = areAllFilesEncrypted ? 'all files' : `all files except ${exceptions.join(', ')}`
  const archive = archiveNeedsOtherKey
    ? '. Until its next base backup, the archive also needs an earlier key or --allow-plain.'
    : ''
  const value = {
    areAllFilesEncrypted,
    plainPaths,
    ...(uncheckedPaths.length > 0 && { uncheckedPaths }),
    archiveNeedsOtherKey
  }
  return { name: 'encryption', value, line: `Encryption: ${files}${archive}` }
}

/** A cause comes before its effects: a disk that is full or hangs also makes a member stale. */
function healthOf(named: (name: string) => string | undefined, hasLeader: boolean): string | undefined {
  const engine = named('health')
  if (engine === 'stopped' || engine === 'poisoned') return engine
  if (named('disk_stalled') === '1') return 'stalled'
  if (named('table_damaged') === '1') return 'damaged'
  if (!hasLeader) return 'no leader'
  if (named('member_stale') === '1') return 'stale'
  const shards = named('shards_state') ?? 'ok'
  if (shards !== 'ok') return shards
  return engine === 'ok' && phaseNamed(named('import_phase')) !== undefined ? 'import open' : engine
}

/** INFO lists no databases if they are empty, but also if the user may not read all keys. No prefix grants the empty key. */
const seesAllKeys = async (wire: Wire): Promise<boolean> =>
  (await wire.call('EXISTS', '').catch((error) => (error.word === 'MOVED' ? 0 : unlessRefused(error)))) !== undefined

function unlessRefused(error: unknown): undefined {
  if (!isReplyError(error)) throw error
}

/** 93 784 → "1d 02:03:04" */
const timeText = (seconds: number): string =>
  `${Math.floor(seconds / 86_400)}d ${new Date(seconds * 1_000).toISOString().slice(11, 19)}`

/** "active_connections" → "activeConnections" */
const camel = (name: string): string => name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())

/** "active_connections" → "Active Connections", as in the STATUS reply of the line protocol. */
const titled = (name: string): string =>
  name
    .split('_')
    .map((word) => (word === 'id' ? 'ID' : capital(word)))
    .join(' ')
