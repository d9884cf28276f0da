// Evictors: the evictors of one database. It reads each applied record, and passes the operations to those that they
// concern. Subkeys name no space, so a second pass assigns them through the heads in the same record.

import type { Steps } from '../base/source.ts'
import { idBytes } from '../collections/structures/head.ts'
import { allOwners, allSubkeys } from '../collections/structures/subkeys.ts'
import type { RecordMeter } from '../engine/write/observer.ts'
import { namePrefix, systemSpace } from '../engine/write/spaces/space-records.ts'
import { RecordCursor } from './entries.ts'
import { Evictor, type Registry } from './evictor.ts'
import { nameOf, type Sample, type SampledCollection } from './size-estimate.ts'
import type { EvictionContext, EvictorOptions } from './types.ts'

const sliceOperations = 1_000

/** A head that the present record has put. `sample` shows whether the evictor has restarted since. */
interface WrittenHead {
  readonly evictor: Evictor
  readonly sample: Sample
  readonly collection: SampledCollection
}

export class Evictors implements RecordMeter, Registry {
  sequence = 0
  readonly #context: EvictionContext
  readonly #all = new Set<Evictor>()
  readonly #bySpace = new Map<number, Evictor[]>()
  /** The evictors that see the reads of a space, by its name. A server's evictor and a cache may share a space. */
  readonly #readers = new Map<string, Evictor[]>()
  /** The ids of collections that have an owner but no head yet, because they are being built over several records. */
  readonly #headless = new Set<string>()
  #ended: Promise<unknown> = Promise.resolve()
  #rest: Steps<void> | undefined
  /** What the writers of the last record have to wait for, if an evictor is behind. */
  #delay: Promise<void> | undefined
  readonly #concerned: Evictor[] = []
  /** The heads that the present record has put, by the ids of their collections. */
  readonly #heads = new Map<string, WrittenHead[]>()
  /** The ids of the collections whose owner the present record has put, until a subkey of theirs is seen. */
  readonly #owners = new Set<string>()

  constructor(context: EvictionContext) {
    this.#context = context
  }

  add(options: EvictorOptions): Evictor {
    const evictor = new Evictor(this.#context, this, options)
    this.#findSpaces(evictor)
    this.#all.add(evictor)
    this.#changeReaders(evictor, (readers) => [...readers, evictor])
    this.#context.writer.observers.meter = this
    evictor.restart(0)
    return evictor
  }

  remove(evictor: Evictor, ended: Promise<unknown>): void {
    this.#all.delete(evictor)
    this.#changeReaders(evictor, (readers) => readers.filter((other) => other !== evictor))
    for (const id of [...evictor.spaces.keys()]) this.#unlink(evictor, id)
    this.linkIndexes(evictor, [])
    this.#ended = this.#ended.then(() => ended)
    if (this.#all.size > 0) return
    this.#context.writer.observers.meter = this.#rest = undefined
    this.#headless.clear()
    this.#endRecord(0)
  }

  linkIndexes(evictor: Evictor, ids: readonly number[]): void {
    for (const id of evictor.indexSpaces) this.#unlink(evictor, id)
    for (const id of ids) this.#bySpace.set(id, [...(this.#bySpace.get(id) ?? []), evictor])
  }

  async settled(): Promise<void> {
    for (const evictor of this.#all) await evictor.settled()
  }

  async close(): Promise<void> {
    for (const evictor of this.#all) evictor.close()
    await this.#ended
  }

  get isReading(): boolean {
    return this.#rest !== undefined
  }

  covers(space: number): boolean {
    return this.#bySpace.has(space)
  }

  reset(): void {
    for (const evictor of this.#all) {
      this.#findSpaces(evictor)
      evictor.restart(0)
    }
  }

  begin({ buffer, byteOffset, length }: Uint8Array, sequenceBefore: number): void {
    this.finish()
    this.#rest = this.#read(Buffer.from(buffer, byteOffset, length), sequenceBefore)
  }

  step(): boolean {
    if (this.#rest?.next().done === true) this.#rest = undefined
    return this.#rest !== undefined
  }

  finish(): Promise<void> | undefined {
    while (this.#rest !== undefined) this.step()
    return this.#delay
  }

  #changeReaders({ options }: Evictor, change: (readers: Evictor[]) => Evictor[]): void {
    if (options.seesReads !== true) return
    for (const name of options.spaces) {
      const readers = change(this.#readers.get(name) ?? [])
      const touch = (hash: number): void => {
        for (const { usage } of readers) usage.touch(hash)
      }
      if (readers.length === 0) this.#readers.delete(name)
      else this.#readers.set(name, readers)
      this.#context.spaces.setUsage(name, readers.length > 1 ? { touch } : readers[0]?.usage)
    }
  }

  #findSpaces(evictor: Evictor): void {
    for (const [name, id] of this.#context.spaces.idsOf(evictor.options.spaces)) this.#link(evictor, name, id)
  }

  #link(evictor: Evictor, name: string, id: number): void {
    for (const [former, its] of evictor.spaces) if (its === name) this.#unlink(evictor, former)
    evictor.spaces.set(id, name)
    this.#bySpace.set(id, [...(this.#bySpace.get(id) ?? []), evictor])
  }

  #unlink(evictor: Evictor, id: number): void {
    const others = this.#bySpace.get(id)?.filter((other) => other !== evictor) ?? []
    evictor.spaces.delete(id)
    if (others.length > 0) this.#bySpace.set(id, others)
    else this.#bySpace.delete(id)
  }

  *#read(payload: Buffer, sequenceBefore: number): Steps<void> {
    const cursor = new RecordCursor(payload, sequenceBefore)
    while (this.#readKeys(cursor)) yield
    for (const id of this.#owners) if (!this.#heads.has(id)) this.#headless.add(id)
    if (this.#heads.size > 0 && this.#concerned.length > 0) {
      const second = new RecordCursor(payload, sequenceBefore)
      while (this.#readSubkeys(second)) yield
    }
    this.#endRecord(cursor.sequence)
  }

  /** Reads a slice of the first pass, and returns whether there may be more. */
  #readKeys(cursor: RecordCursor): boolean {
    for (let left = sliceOperations; left > 0; left--) {
      if (!cursor.next()) return false
      const { space, collectionId } = cursor
      if (space === systemSpace) this.#noteSystem(cursor)
      if (collectionId !== undefined && !this.#heads.has(collectionId)) this.#heads.set(collectionId, [])
      const evictors = this.#bySpace.get(space)
      if (evictors === undefined) continue
      cursor.hashKey()
      for (const evictor of evictors) this.#noteKey(evictor, cursor)
    }
    return true
  }

  #noteKey(evictor: Evictor, cursor: RecordCursor): void {
    this.#concern(evictor)
    if (cursor.type === 'del') evictor.noteDelete(cursor)
    else if (cursor.type === 'deleteRange') evictor.noteDeleteRange(cursor.range)
    else {
      const collection = evictor.notePut(cursor)
      if (collection === undefined) return
      const heads = this.#heads.get(collection.id) as WrittenHead[]
      if (!heads.some((head) => head.collection === collection))
        heads.push({ evictor, sample: evictor.sample, collection })
    }
  }

  #concern(evictor: Evictor): void {
    if (!this.#concerned.includes(evictor)) this.#concerned.push(evictor)
  }

  #noteSystem(cursor: RecordCursor): void {
    const { source, keyStart, keyEnd, type } = cursor
    if (source[keyStart] === allOwners.gte[0]) {
      if (type === 'put') this.#owners.add(idIn(cursor))
      else for (const ids of [this.#owners, this.#headless]) ids.delete(idIn(cursor))
    } else if (type === 'put' && source[keyStart] === namePrefix.charCodeAt(0)) {
      const key = source.toString('utf8', keyStart, keyEnd)
      if (key.startsWith(namePrefix)) this.#noteName(key.slice(namePrefix.length), cursor.value)
    }
  }

  /** Links a new space to the evictors that name it. It is scanned, because its first entries may precede its name. */
  #noteName(name: string, record: Buffer): void {
    const id = Number(/"id":(\d+)/.exec(record.toString())?.[1])
    for (const evictor of this.#all) {
      if (Number.isNaN(id) || evictor.spaces.has(id) || !evictor.options.spaces.includes(name)) continue
      this.#link(evictor, name, id)
      this.#concern(evictor)
      evictor.scan.addSpace(id)
    }
  }

  #readSubkeys(cursor: RecordCursor): boolean {
    for (let left = sliceOperations; left > 0; left--) {
      if (!cursor.next()) return false
      if (cursor.space !== systemSpace || cursor.source[cursor.keyStart] !== allSubkeys.gte[0]) continue
      const id = idIn(cursor)
      this.#owners.delete(id)
      cursor.hashKey()
      for (const head of this.#heads.get(id) ?? []) if (head.sample === head.evictor.sample) noteSubkey(head, cursor)
    }
    return true
  }

  #endRecord(sequence: number): void {
    if (this.#heads.size + this.#owners.size > 0) this.#scanArrivals()
    this.#delay = undefined
    this.sequence = sequence
    for (let evictor = this.#concerned.pop(); evictor !== undefined; evictor = this.#concerned.pop()) {
      const hasPuts = evictor.endRecord(sequence)
      if (hasPuts && evictor.options.delaysPuts === true && evictor.isBehind) this.#delay = evictor.whenCaughtUp()
    }
  }

  /**
   * Queues a scan of the collections whose subkeys were written before the record with their head. That is so if a
   * collection was built without a head, or if the record has only its head and its owner.
   */
  #scanArrivals(): void {
    for (const [id, heads] of this.#heads) {
      if (!this.#headless.delete(id) && !this.#owners.has(id)) continue
      for (const { evictor, sample, collection } of heads)
        if (sample === evictor.sample) evictor.scan.addCollection(collection)
    }
    this.#heads.clear()
    this.#owners.clear()
  }
}

const idIn = ({ source, keyStart, keyEnd }: RecordCursor): string =>
  source.latin1Slice(keyStart + 1, Math.min(keyEnd, keyStart + 1 + idBytes))

function noteSubkey({ evictor, sample, collection }: WrittenHead, cursor: RecordCursor): void {
  if (cursor.type === 'deleteRange') {
    evictor.scan.noteDeleted(cursor.range)
    sample.deleteSubkeys(collection, cursor.range)
    return
  }
  evictor.scan.noteWritten(cursor)
  if (cursor.type === 'put') evictor.notePutSubkey(collection, cursor)
  else sample.deleteSubkey(collection, nameOf(cursor))
}
