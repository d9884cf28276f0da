// What a bulk load needs of its database, and when it may bypass the log.

import type native from '#native'
import type { Disk } from '../../disk/fs.ts'
import type { Settings } from '../../options/options.ts'
import type { Layout } from '../compaction/layout.ts'
import type { Scheduler } from '../compaction/scheduler.ts'
import type { Log } from '../log/log.ts'
import type { Health } from '../tree/health.ts'
import type { Installer } from '../tree/installer.ts'
import type { LsmTree } from '../tree/lsm-tree.ts'
import type { Spaces } from '../write/spaces/spaces.ts'
import type { Writer } from '../write/writer.ts'

export interface LoadContext {
  readonly engine: native.Engine
  readonly directory: string
  readonly settings: Settings
  readonly environment: { readonly random: (bytes: number) => Uint8Array }
  readonly recovered: { readonly disk: Disk; readonly manifest: object | undefined }
  readonly tree: LsmTree
  readonly layout: Layout
  readonly log: Log
  readonly health: Health
  readonly installer: Installer
  readonly scheduler: Scheduler
  readonly writer: Writer
  readonly spaces: Spaces
  /** Closing the database aborts `closing`, and waits for `copies`. */
  readonly closing: AbortController
  readonly copies: Set<Promise<unknown>>
  readonly isClosed: boolean
  nextNumber(): number
  checkNotClosed(): void
  /** Freezes the memtable unless it is empty. */
  rotate(): void
}

/** Whether this thread may write tables, and no feed, archive, member, process, server or waiter needs the log. */
export function mayBypassLog({ recovered, settings, log, writer, health, isClosed }: LoadContext): boolean {
  const isWritable = recovered.manifest !== undefined && !isClosed && (writer.failure ?? health.refusal) === undefined
  return isWritable && settings.archive === undefined && !log.hasReaders && !writer.observers.wantsPuts
}
