// `varve backup --archive`: lets the writer of an archive make a base backup at once, also after taking the archive over.

import { setTimeout as sleep } from 'node:timers/promises'
import type { ArchiveStats, Backup } from '../../../lib/index.ts'
import type { BaseKind, BaseOutcome } from '../../core/backup/base-requests.ts'
import { type ClientFlags, targetOf, withTarget } from '../../tooling/connection/address.ts'
import { importPhasesOf } from '../../tooling/connection/open-import.ts'
import { textIn } from '../../tooling/connection/replies.ts'
import { withServerOrShards } from '../../tooling/connection/shards.ts'
import type { Target, Wire } from '../../tooling/connection/wire.ts'
import { databaseExit } from '../../tooling/local/database-errors.ts'
import { importPhaseAt, warnOfImport } from '../../tooling/local/open-import.ts'
import { isShared, openBeside } from '../../tooling/local/sharing.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { Progress } from '../../tooling/terminal/progress.ts'

export interface MadeBase extends Backup {
  readonly url: string
}

type OnStats = (archive: ArchiveStats | undefined) => void

const pollMs = 100
const subcommands = { incremental: ['BASE'], full: ['BASE', 'FULL'], 'take-over': ['TAKEOVER'] } as const

/** Without `dir`, it asks the server of the flags, or each of its shards. */
export async function makeBases(
  dir: string | undefined,
  flags: ClientFlags,
  kind: BaseKind
): Promise<MadeBase | { readonly shards: readonly MadeBase[] }> {
  const progress = new Progress('base backup')
  const onStats: OnStats = (archive) => {
    if (archive?.baseProgress !== undefined) progress.update({ ...archive.baseProgress, isBytes: true })
  }
  try {
    if (dir !== undefined) return await atOwner(dir, kind, onStats)
    return await withServerOrShards<MadeBase | { shards: MadeBase[] }>(
      flags,
      async (wire) => {
        warnOfImport(await importPhasesOf([{ wire }]), 'copy')
        return atLeader(wire, () => targetOf(flags), kind, onStats)
      },
      async (wires) => {
        warnOfImport(await importPhasesOf(wires), 'copy')
        const shards = []
        for (const { shard, target, wire } of wires)
          shards.push({ name: shard.name, ...(await atLeader(wire, async () => target, kind, onStats)) })
        return { shards }
      }
    )
  } finally {
    progress.end()
  }
}

async function atOwner(dir: string, kind: BaseKind, onStats: OnStats): Promise<MadeBase> {
  if (!isShared(dir)) {
    throw exit(
      exitCodes.failed,
      `Only the writer of an archive makes its base backups, and no process has opened ${dir} with the option shared. Name a server with --host or --port, or call db.${kind === 'take-over' ? 'takeOverArchive' : 'backupToArchive'}() in the program.`
    )
  }
  try {
    await using db = await openBeside(dir, { createIfMissing: false })
    warnOfImport([await importPhaseAt(dir)], 'copy')
    const timer = setInterval(() => onStats(db.stats().archive), pollMs)
    const making = kind === 'take-over' ? db.takeOverArchive() : db.backupToArchive({ incremental: kind !== 'full' })
    const made = await making.finally(() => clearInterval(timer))
    return { ...made, url: db.stats().archive?.url ?? '' }
  } catch (error) {
    throw databaseExit(error)
  }
}

const statusAt = async (wire: Wire): Promise<{ archive?: ArchiveStats; lastBase?: BaseOutcome }> =>
  JSON.parse(textIn(await wire.call('VARVE.BACKUP', 'STATUS')) ?? '')

async function atLeader(wire: Wire, own: () => Promise<Target>, kind: BaseKind, onStats: OnStats): Promise<MadeBase> {
  if ((await statusAt(wire)).archive?.state !== 'standby') return atServer(wire, kind, onStats)
  const info = textIn(await wire.call('INFO', 'replication')) ?? ''
  const [, host, port] = /^master_host:(\S+)\s+master_port:(\d+)/m.exec(info) ?? []
  const target = await own()
  // A Unix socket does not tell whether the leader needs TLS for the password. The server then refuses the request.
  if (host === undefined || target.socket !== undefined) return atServer(wire, kind, onStats)
  return withTarget({ ...target, host, port: Number(port) }, (leader) => atServer(leader, kind, onStats))
}

async function atServer(wire: Wire, kind: BaseKind, onStats: OnStats): Promise<MadeBase> {
  const run = Number(await wire.call('VARVE.BACKUP', ...subcommands[kind]))
  for (; ; await sleep(pollMs)) {
    const { archive, lastBase } = await statusAt(wire)
    onStats(archive)
    if (lastBase === undefined || lastBase.run < run) continue
    if (lastBase.backup !== undefined) return { ...lastBase.backup, url: archive?.url ?? '' }
    throw exit(exitCodes.failed, `The base backup in ${archive?.url} failed: ${lastBase.error}`)
  }
}
