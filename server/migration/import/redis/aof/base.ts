// Base: the part in the RDB format with which the first append-only file may begin. Only the keys that later commands use
// pass through the scratch database; the others go to the target directly.
import type { Database } from '../../../../../lib/index.ts'
import { checksumBytes, headerBytes, type KeyRecord, type RdbRecord } from '../../../../base/rdb/read-file.ts'
import { databaseIndexes, keyBytesMax } from '../../../../core/store/store.ts'
import type { Input } from '../../input.ts'
import { isEntry } from '../../read.ts'
import { DirectoryTarget } from '../../targets/directory.ts'
import type { OpenFile } from '../open-file.ts'
import { checkRdb, type Findings, type RdbOptions, RdbWalk } from '../rdb-check.ts'
import { inputOfRdb } from '../rdb-file.ts'
import type { NamedFile } from './files.ts'
import type { LoggedCommand } from './log.ts'
import { encodeMark } from './marks.ts'
import { UsedKeys } from './plan.ts'
import { slotOf } from './replay.ts'
import { scratchFault } from './scratch.ts'
import { rdbVersions, type SourceVersion, versionOfRedis } from './source-version.ts'
import { scratchTimeMs } from './translate.ts'

const kept = (expiresAt: number | undefined): number | undefined =>
  expiresAt === undefined ? undefined : Math.min(Math.max(expiresAt, scratchTimeMs + 1), Number.MAX_SAFE_INTEGER)

export class Base {
  readonly used = new UsedKeys()
  /** The keys that `loadUsed` has written, except documents of RedisJSON. */
  readonly plainKeys = new UsedKeys()
  readonly version: SourceVersion
  /** The offset of the first command. */
  readonly end: number
  /** These two are set by `loadUsed`. */
  readonly libraryLoads: LoggedCommand[] = []
  hasMarks = false
  readonly #file: OpenFile
  readonly #name: string
  readonly #options: RdbOptions

  constructor({ file, name }: NamedFile, options: RdbOptions) {
    this.#file = file
    this.#name = name
    this.#options = { ...options, mayGoOn: !name.endsWith('.rdb') }
    this.version = this.#findVersion()
    this.end = name.endsWith('.rdb') ? file.length : this.#findEnd()
  }

  async whole(): Promise<Omit<Input, 'close'>> {
    return inputOfRdb(this.#file, this.#name, await checkRdb(this.#file, this.#name, this.#options), this.#options)
  }

  /** Checks the keys that no command uses, and returns them. */
  async unused(findings: Findings): Promise<Omit<Input, 'close'>> {
    const takes = (record: RdbRecord): boolean => record.kind === 'key' && !this.#isUsed(record)
    const options = { ...this.#options, takes }
    return inputOfRdb(this.#file, this.#name, await checkRdb(this.#file, this.#name, options, findings), options)
  }

  /** Writes the other keys into the scratch database, also those that have expired. */
  async loadUsed(database: Database<Buffer, Buffer>): Promise<void> {
    const target = new DirectoryTarget(database, {})
    let db = 0
    const options: RdbOptions = {
      report: this.#options.report,
      nowMs: Number.NEGATIVE_INFINITY,
      db: 0,
      takes: (record) => {
        if (record.kind === 'key') db = slotOf(record.database, this.#options)
        return record.kind !== 'key' || this.#isUsed(record)
      },
      onRefusedKey: ({ key, expiresAt }, reason, offset) => {
        this.hasMarks = true
        const value = encodeMark({ file: this.#name, offset, reason })
        target.send({ line: offset, key, value, db, expiresAt: kept(expiresAt) })
      }
    }
    const input = inputOfRdb(this.#file, this.#name, { end: this.end, refusedTypes: { has: () => true } }, options)
    try {
      for await (const items of input.items()) {
        for (const item of items) {
          if (isEntry(item) && item.isDocument !== true) this.plainKeys.add(item.key as Buffer)
          if (isEntry(item)) target.send({ ...item, db, expiresAt: kept(item.expiresAt) })
          else if ('code' in item)
            this.libraryLoads.push({ offset: item.line, name: 'FUNCTION', args: [Buffer.from('LOAD'), item.code] })
          await target.room()
        }
        await target.room()
        if (target.failure !== undefined) break
      }
    } finally {
      await target.drain()
    }
    if (target.failure !== undefined) throw scratchFault(target.failure.error)
  }

  #isUsed({ key, database }: KeyRecord): boolean {
    const fits = key.length <= keyBytesMax && slotOf(database, this.#options) < databaseIndexes.length
    return fits && this.used.has(key)
  }

  #findVersion(): SourceVersion {
    const rdb = Number(this.#file.bytesAt(0, headerBytes).toString('latin1', headerBytes - 3))
    if (rdb < rdbVersions.redis8 || rdb >= rdbVersions.valkey) return { rdb }
    const walk = new RdbWalk(this.#file, this.#name, this.#options)
    try {
      for (let record = walk.next(); record?.kind === 'field'; record = walk.next())
        if (record.name === 'redis-ver') return versionOfRedis(record.value.toString('latin1', 0, 32))
      return rdb > rdbVersions.redis8 ? versionOfRedis('8') : { rdb }
    } catch (error) {
      throw walk.explained(error)
    }
  }

  #findEnd(): number {
    const walk = new RdbWalk(this.#file, this.#name, { ...this.#options, takes: () => false })
    try {
      while (walk.next() !== undefined);
      walk.input.skip(walk.hasChecksum ? checksumBytes : 0)
      return walk.input.offset
    } catch (error) {
      throw walk.explained(error)
    }
  }
}
