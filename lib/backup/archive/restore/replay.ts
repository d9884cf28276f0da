// Replays log objects onto a restored base. The records go into a memtable, and each full memtable becomes a table of
// level 0. So a restore needs no log of its own, and becomes valid with its manifest like any other copy.

import native from '#native'
import { baseFormat, laterFormat } from '../../../base/data-format.ts'
import { outcome } from '../../../disk/jobs.ts'
import { flushFacts } from '../../../engine/compaction/flusher.ts'
import { Layout } from '../../../engine/compaction/layout.ts'
import { ancestryOf, withOrigins } from '../../../engine/tree/lineage.ts'
import { type NewFile, writtenTables } from '../../../engine/tree/new-files.ts'
import {
  applyEdit,
  fileBytesOf,
  isValueFile,
  lastNumberOf,
  type Version,
  valueLevel
} from '../../../engine/tree/version.ts'
import { settingsOf } from '../../../options/options.ts'
import { settingsWith } from '../../../options/stored-options.ts'
import type { Progress } from '../../copies/cancellation.ts'
import { versionOf } from '../../copies/catalogue.ts'
import type { Target } from '../../copies/target.ts'
import type { Chain, ListedObject } from '../log/chain.ts'
import type { Link, LogObject } from '../log/log-object.ts'
import { unpack } from '../log/unpack.ts'
import { checkUndated } from './periods.ts'
import type { Moment, Route } from './spans.ts'

/** The memtable has the size of this many default ones, which follow the memory of the container. */
const memtables = 4
/** Beyond one such memtable, a table is at most this share of the database, because its merge needs as much free space. */
const tableShare = 1 / 16
const smallTablesMax = 12

export function checkFollows(chain: Chain, link: Link, before: Link | undefined): void {
  if (before === undefined || link.previous === before.checksum) return
  if (link.kind === 'gap' && link.previous === 0) return
  throw chain.damage(link.number, 'does not continue the log object before it')
}

export interface ReplayContext {
  readonly chain: Chain
  readonly route: Route
  readonly moment: Moment
  readonly target: Pick<Target, 'disk' | 'pathOf'>
  readonly random: (bytes: number) => Uint8Array
  readonly progress: Progress
  /** Receives each log object that was replayed to its end. */
  readonly onObject: (object: LogObject) => Promise<void> | undefined
}

/** Resolves to the version at the moment. Its new tables are in the target. */
export async function replay(context: ReplayContext, listed: readonly ListedObject[]): Promise<Version> {
  const { chain, progress } = context
  const state = new ReplayedState(context)
  try {
    let before: Link | undefined
    for (const [{ bytes }, read] of chain.readAhead(listed)) {
      const object = await read
      chain.checkKey(object.link)
      checkFollows(chain, object.link, before)
      before = object.link
      if (await state.add(object)) break
      await context.onObject(object)
      progress.add(bytes)
    }
    return await state.flush()
  } finally {
    state.release()
  }
}

class ReplayedState {
  readonly #context: ReplayContext
  readonly #engine: native.Engine
  readonly #memtableBytes = memtables * settingsOf().memtableBytes
  #memtable: native.Memtable
  /** Its position includes the memtable. */
  #version: Version
  #lastNumber: number

  constructor(context: ReplayContext) {
    const { disk } = context.target
    this.#context = context
    this.#version = versionOf(context.route.base)
    this.#lastNumber = lastNumberOf(this.#version.levels)
    this.#engine = native.createEngine(disk.executor, disk.fs, 0)
    this.#memtable = native.createMemtable(this.#engine, this.#memtableBytes)
  }

  /** Resolves to true if the moment is reached. */
  async add(object: LogObject): Promise<boolean> {
    const { chain, route, target } = this.#context
    const { link } = object
    const { flushed } = this.#version
    // The timelines before the span are replayed to their ends, whatever their clocks said.
    const moment = link.number < route.span.firstNumber ? {} : (route.moment ?? this.#context.moment)
    if (link.kind === 'gap') throw chain.damage(link.number, 'marks a gap that later log objects do not state')
    // The position of a base may lack the last entries if they have no operations.
    const moves = link.kind === 'start' || (link.number === route.base.id && link.last.index > flushed.index)
    const { last, isAtLimit } =
      link.kind === 'records'
        ? await unpack(chain, target.disk.executor, object, flushed, moment, this.#memtable)
        : { last: moves ? link.last : flushed, isAtLimit: false }
    if (isAtLimit && moment.timeMs !== undefined)
      await checkUndated(chain, link, route.span.lastNumber, { timeMs: moment.timeMs, sequence: last.sequence })
    // A catalogue does not name the lineage of a cluster, and the log objects below a base do not know its session.
    const isBelowBase = link.last.index < last.index
    const { line, sessions } = link.lineage
    const own = { line, sessions: isBelowBase ? (route.base.lineage?.sessions ?? []) : sessions }
    const origins = ancestryOf(this.#version.lineage).filter((one) => one !== line)
    const lineage = withOrigins(own, origins)
    this.#version = {
      ...this.#version,
      flushed: last,
      lineage,
      dataFormat: laterFormat(this.#version.dataFormat, link.dataFormat)
    }
    const { levels } = this.#version
    // Many tables would slow down the first writers.
    const share = (levels[0]?.length ?? 0) < smallTablesMax ? tableShare : 1
    const fullBytes = Math.max(this.#memtableBytes / memtables, fileBytesOf(levels) * share)
    if (native.memtableStats(this.#memtable).bytes >= Math.min(fullBytes, this.#memtableBytes)) await this.flush()
    return isAtLimit || last.sequence === moment.sequence
  }

  async flush(): Promise<Version> {
    const { entries, rangeTombstones, valueBytesMax } = native.memtableStats(this.#memtable)
    if (entries + rangeTombstones === 0) return this.#version
    this.#version = { ...this.#version, dataFormat: laterFormat(this.#version.dataFormat, baseFormat) }
    const { options } = this.#version
    const layout = new Layout(settingsWith(settingsOf(), options), options?.spaces)
    const output = this.#newFile()
    const table = layout.lastingOptions(this.#version)
    const bytesMin = layout.largeValueBytes(this.#version)
    const values = bytesMin > 0 && valueBytesMax >= bytesMin ? { bytesMin, output: this.#newFile(), table } : undefined
    const request = { memtables: [this.#memtable], output, table, values, facts: flushFacts([]) }
    const result = await outcome(native.flushJob(this.#engine, request), this.#context.chain.signal)
    const tables = writtenTables(values === undefined ? [output] : [output, values.output], result)
    const add = tables.map((file) => ({ level: isValueFile(file) ? valueLevel : 0, table: file }))
    this.#version = applyEdit(this.#version, { add, remove: [] })
    const full = this.#memtable
    this.#memtable = native.createMemtable(this.#engine, this.#memtableBytes)
    native.release(full)
    return this.#version
  }

  #newFile(): NewFile {
    const { target, random } = this.#context
    const number = ++this.#lastNumber
    return { number, path: target.pathOf({ number }), id: random(16) }
  }

  release(): void {
    native.release(this.#memtable)
    native.release(this.#engine)
  }
}
