// BGSAVE, SAVE and LASTSAVE as in Redis, and VARVE.BACKUP, which also reports progress and errors. All of them concern
// the backups in the configured directory or archive: clients cannot choose where the server writes.

import { type Arguments, wordOf } from '../../../base/protocol/description.ts'
import { errorReply, integerReply, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import type { BackupStatus, Backups } from '../../backup/backups.ts'
import { syntaxError } from '../base/arguments.ts'
import type { Caller, ServerView } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { unknownOption } from '../base/refused-options.ts'
import type { Fields } from './info-text.ts'

const noBackups = errorReply('this server has no directory for backups')
const inProgress = errorReply('Background save already in progress')

/** Serves a command whose only argument is an optional word. */
const withOption =
  (name: string, option: string, run: (backups: Backups, isGiven: boolean) => Reply) =>
  ({ server: { backups } }: Caller, [first, ...others]: Arguments): Reply => {
    if (others.length > 0) return syntaxError
    if (first !== undefined && wordOf(first) !== option) return unknownOption(name, wordOf(first))
    return backups === undefined ? noBackups : run(backups, first !== undefined)
  }

const bgsave: Command = {
  name: 'BGSAVE',
  arity: -1,
  flags: ['admin', 'dangerous'],
  group: 'server',
  usage: '[SCHEDULE]',
  summary: 'Starts a backup. With SCHEDULE it follows a backup that is running.',
  serve: withOption('BGSAVE', 'SCHEDULE', (backups, mayWait) => {
    const isRunning = backups.status.running !== undefined
    if (isRunning && !mayWait) return inProgress
    backups.start()
    return { kind: 'simple', text: `Background saving ${isRunning ? 'scheduled' : 'started'}` }
  })
}

const save: Command = {
  name: 'SAVE',
  arity: 1,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'server',
  summary: 'Makes a backup and answers when it is complete. Other clients are served meanwhile.',
  serve: async ({ server: { backups } }) => {
    if (backups === undefined) return noBackups
    const { error } = await backups.start().ended
    return error === undefined ? ok : errorReply(error)
  }
}

const lastSaveSeconds = ({ backups, startedMs }: ServerView): number =>
  Math.floor((backups?.status.newestMs ?? startedMs) / 1_000)

const lastsave: Command = {
  name: 'LASTSAVE',
  arity: 1,
  flags: ['fast', 'admin', 'dangerous'],
  group: 'server',
  summary: 'The time of the newest backup in seconds since 1970; without a backup, that of the start of the server.',
  serve: ({ server }) => integerReply(lastSaveSeconds(server))
}

const start: Command = {
  name: 'VARVE.BACKUP START',
  arity: -2,
  flags: ['admin', 'dangerous'],
  group: 'varve',
  usage: '[FULL]',
  summary: 'Requests a backup and answers the number of its run. FULL copies all tables again.',
  serve: withOption('VARVE.BACKUP START', 'FULL', (backups, isFull) => integerReply(backups.start(isFull).run))
}

const startBase = withOption('VARVE.BACKUP BASE', 'FULL', ({ bases }, isFull) =>
  integerReply(bases.start(isFull ? 'full' : 'incremental'))
)

function refusalOfBase({ server }: Caller): Reply | undefined {
  const state = server.engineStats()?.archive?.state
  if (state === undefined) return errorReply('this server has no archive: set archive.url')
  return state === 'standby' ? errorReply('only the leader uploads to the archive: ROLE names it') : undefined
}

const base: Command = {
  name: 'VARVE.BACKUP BASE',
  arity: -2,
  flags: ['admin', 'dangerous'],
  group: 'varve',
  usage: '[FULL]',
  summary: 'Requests a base backup in the archive and answers the number of its run. FULL uploads all tables again.',
  serve: (caller, args) => refusalOfBase(caller) ?? startBase(caller, args)
}

const takeOver: Command = {
  name: 'VARVE.BACKUP TAKEOVER',
  arity: 2,
  flags: ['admin', 'dangerous'],
  group: 'varve',
  summary: 'Like BASE, but first ends a conflict by a new timeline with the data of this server.',
  serve: (caller) => {
    const { backups } = caller.server
    return refusalOfBase(caller) ?? (backups === undefined ? noBackups : integerReply(backups.bases.start('take-over')))
  }
}

const status: Command = {
  name: 'VARVE.BACKUP STATUS',
  arity: 2,
  flags: ['admin'],
  group: 'varve',
  summary: 'The progress of the current backup, the result of the last one and the state of the archive, as JSON.',
  serve: ({ server }) => {
    if (server.backups === undefined) return noBackups
    // Monotonic times mean nothing outside this process.
    const { beganAtMs: _, newestAtMs: __, ...shown } = server.backups.status
    const archive = server.engineStats()?.archive
    return textValue(JSON.stringify({ ...shown, archive, lastBase: server.backups.bases.last }))
  }
}

export const backupCommands: readonly Command[] = [
  bgsave,
  save,
  lastsave,
  container({ name: 'VARVE.BACKUP', group: 'varve', summary: 'Backups of this server.' }, [
    start,
    base,
    takeOver,
    status
  ])
]

/** The fields of INFO that backup scripts for Redis read. */
export function backupFields(server: ServerView): Fields {
  const {
    running,
    last,
    successes = 0,
    beganAtMs,
    newestSequence = 0
  }: Partial<BackupStatus> = server.backups?.status ?? {}
  return [
    ['rdb_changes_since_last_save', Math.max(0, (server.engineStats()?.log.lastSequence ?? 0) - newestSequence)],
    ['rdb_bgsave_in_progress', running === undefined ? 0 : 1],
    ['rdb_last_save_time', lastSaveSeconds(server)],
    ['rdb_last_bgsave_status', last?.error === undefined ? 'ok' : 'err'],
    ['rdb_last_bgsave_time_sec', last === undefined ? -1 : Math.round(last.durationMs / 1_000)],
    ['rdb_current_bgsave_time_sec', beganAtMs === undefined ? -1 : Math.floor((performance.now() - beganAtMs) / 1_000)],
    ['rdb_saves', successes]
  ]
}
