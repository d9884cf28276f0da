// Estimates how much of the tables is garbage. It samples a few windows of keys and compares the number of entries in
// the tables with the number that a reader sees. The scans do not fill the block cache.

import native from '#native'
import { spaceEnd } from '../bytes/codec.ts'
import { outcome } from '../disk/jobs.ts'
import type { OpenedTable, Tree } from './tree.ts'
import { bytesOf, type TableFile } from './version.ts'

export interface EstimateContext {
  readonly engine: native.Engine
  readonly tree: Tree
  readonly nowMs: number
}

interface Window {
  readonly start: Buffer
  readonly end: Buffer
}

const windowsMax = 8
const windowBytes = 256 << 10
/** A window of keys with more entries is ignored: its keys are too similar for selecting a smaller window. */
const windowEntriesMax = 200_000
const doNotFillCache = 2
const digits = 6
const halvings = 30

/** The number of stored entries per visible entry, at least 1; Infinity if nothing is visible. */
export async function entriesPerLive(context: EstimateContext): Promise<number> {
  let stored = 0
  let live = 0
  for (const window of windowsOf(context.tree)) {
    // Both are started before the await, so that they see the same view.
    const held = storedIn(context.tree, window)
    const counting = liveIn(context, window)
    const seen = await counting
    if (seen === undefined) continue
    stored += held
    live += seen
  }
  return stored === 0 ? 1 : Math.max(1, stored / live)
}

// Distributes the windows evenly over the bytes of all tables.
function windowsOf(tree: Tree): Window[] {
  const files = tree.openTables()
  const step = bytesOf(files) / windowsMax
  const windows: Window[] = []
  let before = 0
  for (const file of files) {
    const opened = tree.table(file.number)
    while (windows.length < windowsMax && (windows.length + 0.5) * step < before + file.fileBytes) {
      const offset = (windows.length + 0.5) * step - before
      windows.push(windowAt(file, opened, Math.max(0, offset - windowBytes / 2)))
    }
    before += file.fileBytes
  }
  return windows
}

function windowAt(file: TableFile, opened: OpenedTable, offset: number): Window {
  const start = keyAt(file, opened, offset)
  const end = offset + windowBytes >= file.fileBytes ? after(file.keyLast) : keyAt(file, opened, offset + windowBytes)
  const limit = spaceEnd(start.subarray(0, spaceBytes(start)))
  return { start, end: end.compare(limit) < 0 ? end : limit }
}

// Finds a key with about `offset` bytes of the table before it, by binary search between its first and last key as
// numbers.
function keyAt({ keyFirst, keyLast }: TableFile, { handle }: OpenedTable, offset: number): Buffer {
  if (offset <= 0) return keyFirst
  let common = 0
  while (common < keyFirst.length && keyFirst[common] === keyLast[common]) common++
  let low = numberAt(keyFirst, common)
  let high = numberAt(keyLast, common)
  const keyOf = (number: number): Buffer => {
    const key = Buffer.alloc(common + digits)
    keyFirst.copy(key, 0, 0, common)
    key.writeUIntBE(number, common, digits)
    return key
  }
  for (let i = 0; i < halvings && high - low > 1; i++) {
    const middle = Math.floor((low + high) / 2)
    if (native.tableOffset(handle, keyOf(middle)) <= offset) low = middle
    else high = middle
  }
  const key = keyOf(low)
  return key.compare(keyFirst) < 0 ? keyFirst : key
}

function numberAt(key: Buffer, start: number): number {
  const padded = Buffer.alloc(digits)
  key.copy(padded, 0, start, start + digits)
  return padded.readUIntBE(0, digits)
}

const after = (key: Buffer): Buffer => Buffer.concat([key, Buffer.from([0])])

// The length of the space id (a varint) at the start of a stored key.
function spaceBytes(key: Buffer): number {
  return key.findIndex((byte) => byte < 128) + 1
}

function spaceOf(key: Buffer): number {
  let space = 0
  for (let i = spaceBytes(key) - 1; i >= 0; i--) space = space * 128 + ((key[i] as number) & 127)
  return space
}

// Each table contributes its entries in proportion to the bytes in the window.
function storedIn(tree: Tree, { start, end }: Window): number {
  let entries = 0
  for (const file of tree.openTables()) {
    const { handle } = tree.table(file.number)
    const bytes = native.tableOffset(handle, end) - native.tableOffset(handle, start)
    if (bytes > 0) entries += (file.entries * bytes) / native.tableOffset(handle, after(file.keyLast))
  }
  return entries
}

async function liveIn({ engine, nowMs }: EstimateContext, { start, end }: Window): Promise<number | undefined> {
  const space = spaceOf(start)
  const prefix = spaceBytes(start)
  const isWhole = end.compare(spaceEnd(start.subarray(0, prefix))) >= 0
  const last = isWhole ? null : end.subarray(prefix)
  const scan = native.openScan(engine, space, doNotFillCache, start.subarray(prefix), last, -1, nowMs)
  try {
    const { entries, done } = await outcome(native.scanCountJob(scan, windowEntriesMax))
    return done ? entries : undefined
  } finally {
    native.release(scan)
  }
}
