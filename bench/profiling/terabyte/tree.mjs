// A real tree and native view for the files of a model. Each file has a native reader of its own, but all of them read
// the same small table or value file.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { tableName } from '../../../dist/lib/disk/files.js'
import { outcome } from '../../../dist/lib/disk/jobs.js'
import { LsmTree } from '../../../dist/lib/engine/tree/lsm-tree.js'
import { manifestNameIn, readManifest } from '../../../dist/lib/engine/tree/manifest.js'
import { MemtableSize } from '../../../dist/lib/engine/tree/memtable-size.js'
import { filesOf, isValueFile } from '../../../dist/lib/engine/tree/version.js'
import { open } from '../../../dist/lib/index.js'
import { realEnvironment } from '../../../dist/lib/options/options.js'
import { each } from '../../support/data.mjs'

/** @type {typeof import('#native')} */
const native = createRequire(import.meta.url)('#native')

/** @param {string} directory */
async function writeSamples(directory) {
  const db = await open(directory)
  await db.put('key', 'large'.repeat(2000))
  await db.flush()
  await db.close()
  const path = join(directory, manifestNameIn('CURRENT', readFileSync(join(directory, 'CURRENT'))))
  return filesOf(readManifest(path, readFileSync(path)).version.levels)
}

/**
 * @param {string} directory
 * @param {import('../../../lib/engine/tree/version.ts').Version} version
 * @param {import('./model.mjs').TableFile[]} laterFiles those that edits will add
 */
export async function treeOf(directory, version, laterFiles) {
  const [table, values] = await writeSamples(directory)
  const { executor, fs } = realEnvironment()
  const engine = native.createEngine(executor, fs, 0)
  const files = [...new Map(filesOf([...version.levels, laterFiles]).map((file) => [file.number, file])).values()]
  const tables = new Map()
  await each(files.length, 16, async (at) => {
    const { number, id } = isValueFile(files[at]) ? values : table
    const opened = await outcome(native.openTable(engine, join(directory, tableName(number)), number, id, 1))
    tables.set(files[at].number, { handle: opened.table, pinnedBytes: opened.pinnedBytes })
  })
  const sizes = { memtableBytes: 1 << 20, memtableBytesMax: 1 << 20, tableBytes: 32 << 20 }
  const memtableSize = new MemtableSize(sizes, () => undefined)
  const options = { engine, directory, ...sizes, memtableSize, cacheSize: { update() {} } }
  const tree = new LsmTree(options, version, tables, native.createMemtable(engine, sizes.memtableBytes))
  const close = () => {
    tree.close()
    for (const handle of [engine, executor, fs]) native.release(handle)
  }
  return { engine, tree, close }
}
