// ObjectStore: what a Bucket needs of S3 or of a directory. Names are relative to the URL, with "/" between folders.
//
// Invariants
//  1. An object appears as a whole or not at all. It is durable, readable and listed when its write resolves.
//  2. A write that rejects may have taken effect, or may take effect later.

import { VarveError } from '../../base/errors.ts'
import type { Chunks } from './chunks.ts'
import type { OutageWait } from './outage.ts'

export interface Call {
  readonly signal: AbortSignal
  /** How often a request is sent at most, if it fails for a reason that may pass. */
  readonly attempts: number
  /** Allows further attempts. */
  readonly outage?: OutageWait | undefined
}

export interface ListedObject {
  /** The name within the listed folder. */
  readonly name: string
  readonly bytes: number
  /** When the object was written, by the clock of the store. */
  readonly modifiedMs: number
  /** Undefined for the standard class. */
  readonly storageClass?: string | undefined
  /** The ETag in S3, whose times are too coarse to show that an object was replaced. */
  readonly tag?: string | undefined
}

/** Narrows a listing. In a versioned bucket, it takes time for each deleted object among the selected names. */
export interface NameFilter {
  readonly after?: string | undefined
  readonly startsWith?: string | undefined
}

export interface Page {
  readonly objects: readonly ListedObject[]
  readonly folders: readonly string[]
  /** Reads the next page; undefined on the last one. */
  readonly next: ((call: Call) => Promise<Page>) | undefined
}

export interface Range {
  readonly chunks: Buffer[]
  readonly objectBytes: number
  /** Changes when the object is replaced. */
  readonly tag: string
}

/** 'unsure': the object exists, and an earlier attempt of the same call may have created it. */
export type Creation = 'created' | 'exists' | 'unsure'

export interface ObjectStore {
  /** The bytes from `offset` on, by default some megabytes; undefined if there is no such object. */
  read(name: string, offset: number, call: Call, bytesMax?: number): Promise<Range | undefined>
  /** Creates or replaces an object. Stores nothing if `chunks` throws. With `mayFree`, it may free the stored chunks. */
  write(name: string, size: number, chunks: Chunks, call: Call, mayFree?: boolean): Promise<void>
  /** What the tag of an object contains if `write` has stored this content. A store may also make its tags otherwise. */
  digestOf?(size: number, chunks: Chunks): Promise<string>
  create(name: string, chunks: readonly Uint8Array[], call: Call): Promise<Creation>
  /** The direct children, in ascending order. `folder` is empty or ends with "/". */
  list(folder: string, filter: NameFilter, call: Call): Promise<Page>
  delete(name: string, call: Call): Promise<void>
}

export const bucketError = (message: string): VarveError => new VarveError('VARVE_BUCKET', message)

export const noConditionalWrites = (url: string): VarveError =>
  new VarveError(
    'VARVE_UNSUPPORTED',
    `The store of ${url} has no conditional writes (If-None-Match), so two writers could overwrite each other. ` +
      'Use another store, or set requireConditionalWrites to false if there is never a second writer.'
  )
