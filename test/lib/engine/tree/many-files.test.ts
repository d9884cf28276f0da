// The work on the metadata follows the files that change, or is divided into steps. The tests count that work.
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import native from '#native'
import { GiB, MiB, Model } from '../../../../bench/profiling/terabyte/model.mjs'
import { treeOf } from '../../../../bench/profiling/terabyte/tree.mjs'
import { decodeCatalogue, encodeCatalogue } from '../../../../lib/backup/copies/catalogue.ts'
import { atOnce, type Pausing } from '../../../../lib/base/source.ts'
import { checkedLine } from '../../../../lib/disk/checked-line.ts'
import { decodeListLine, encodeListLine } from '../../../../lib/disk/list-line.ts'
import { LeveledPicker } from '../../../../lib/engine/compaction/leveled.ts'
import { encodeStateSteps, manifestSteps, readManifest } from '../../../../lib/engine/tree/manifest.ts'
import { totalsOf } from '../../../../lib/engine/tree/totals.ts'
import {
  applyEdit,
  applyEdits,
  editedLevels,
  type TableFile,
  type VersionEdit,
  valueFilesOf,
  valueLevel
} from '../../../../lib/engine/tree/version.ts'
import { open, restore } from '../../../../lib/index.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { scratch } from '../../../support/directory.ts'
import { fileCountOf, noise } from '../../../support/layouts.ts'

const picker = new LeveledPicker({ memtableBytes: 16 * MiB, tableBytes: 32 * MiB })

function modelOf(tables: number): Model {
  const model = new Model(picker, tables * 32 * MiB)
  model.fill(6, tables, 32 * MiB)
  model.fill(valueLevel, tables, 16 * MiB, (_, valueBytes) => ({ valueBytes }))
  return model
}

/** Flushes that also find garbage, and the compactions that follow them. */
function editsOf(model: Model, count: number): VersionEdit[] {
  return Array.from({ length: count }, (_, at) => {
    const picked = picker.pick(model.version, new Set())
    const { number } = valueFilesOf(model.version)[(at * 7) % 5] as TableFile
    const edit = picked ? model.compact(picked) : { ...model.flush(64 * MiB), garbage: { [number]: 3 * MiB } }
    model.apply(edit)
    return edit
  })
}

function counted<Result>(steps: Pausing<Result>): [Result, number] {
  for (let count = 1, step = steps.next(); ; count++, step = steps.next()) if (step.done) return [step.value, count]
}

test('edits keep the totals of each level, and give the same version one by one or at once', () => {
  const model = modelOf(GiB / (8 * MiB))
  const first = model.version
  const edits = editsOf(model, 400)
  let version = first
  for (const edit of edits) {
    version = applyEdit(version, edit)
    expect(version.levels.map((files) => totalsOf(files))).toEqual(version.levels.map((files) => totalsOf([...files])))
  }
  expect(new Set(edits.flatMap(({ remove }) => remove.map(({ level }) => level)))).toEqual(new Set([0, 4, 5, 6, 7]))
  expect(applyEdits(first, edits)).toEqual(version)
})

test('an edit shares the other levels, and is refused if it is inconsistent', () => {
  const model = modelOf(10)
  const { version } = model
  expect(applyEdit(version, model.flush(MiB)).levels[6]).toBe(version.levels[6])
  const overlapping = { add: [{ level: 6, table: model.table(5, 6, 1) }], remove: [] }
  expect(() => applyEdit(version, overlapping)).toThrow('of one level overlap')
  expect(() => applyEdit(version, { add: [], remove: [{ level: 5, number: 1 }] })).toThrow('does not hold')
})

test('garbage in every value file is added in steps, and only once', () => {
  const { version } = modelOf(4000)
  const garbage = Object.fromEntries(valueFilesOf(version).map(({ number }) => [number, number]))
  const edit = { add: [], remove: [], garbage }
  totalsOf(valueFilesOf(version))
  const [levels, steps] = counted(editedLevels(version.levels, edit))
  expect(steps).toBeGreaterThan(6)
  const after = applyEdit(version, { ...edit, nextNumber: 9 })
  expect(after.levels).toBe(levels)
  expect(valueFilesOf(after).every(({ number, garbageBytes }) => garbageBytes === number)).toBe(true)
  expect(totalsOf(valueFilesOf(after))).toEqual(totalsOf([...valueFilesOf(after)]))
})

test('a new view gets only the tables that have changed, and a pin keeps only those of its version', async () => {
  const model = modelOf(500)
  const first = model.version
  const edits = editsOf(model, 60)
  const added = edits.flatMap(({ add }) => add.map(({ table }) => table))
  const { tree, close } = await treeOf(scratch(), first, added)
  const lookUps = vi.spyOn(tree, 'table')
  try {
    const { unpin } = tree.pins.pin()
    for (const edit of edits) tree.install(edit, [])
    expect(lookUps.mock.calls.length).toBe(added.length)
    for (const { number } of tree.openFiles()) expect(native.tableUses(tree.table(number).handle)).toBe(1)
    const pinned = new Set(first.levels.flat().map(({ number }) => number))
    expect([...tree.obsolete.keys()].some((number) => pinned.has(number))).toBe(true)
    for (const [number, table] of tree.obsolete)
      expect([native.tableUses(table.handle), tree.pins.has(number, table)]).toEqual([0, pinned.has(number)])
    unpin()
    expect([...tree.obsolete].some(([number, table]) => tree.pins.has(number, table))).toBe(false)
  } finally {
    close()
  }
})

test('a long manifest is written and read in steps, and its damage is found', () => {
  const { version } = modelOf(2000)
  const [bytes, writes] = counted(encodeStateSteps(version, 9))
  const [contents, reads] = counted(manifestSteps('manifest', bytes))
  expect(Math.min(writes, reads)).toBeGreaterThan(4000 / 300)
  expect(JSON.stringify(contents.version.levels.map((files) => files.map(({ number }) => number)))).toBe(
    JSON.stringify(version.levels.map((files) => files.map(({ number }) => number)))
  )
  expect(contents.version.levels[6]?.[1234]).toEqual(version.levels[6]?.[1234])
  expect(bytes.equals(checkedLine(Buffer.from(JSON.stringify(JSON.parse(bytes.toString('utf8', 9))))))).toBe(true)
  bytes[bytes.length - 1000] = 32
  expect(() => readManifest('manifest', bytes)).toThrow('damaged')
})

test('a long catalogue lets the event loop continue', async () => {
  const { version } = modelOf(1000)
  const tables = version.levels.flatMap((files, level) => files.map((table) => ({ level, table, checksum: 7 })))
  let turns = 0
  const turn = (): void => {
    turns++
    next = setImmediate(turn)
  }
  let next = setImmediate(turn)
  const bytes = await encodeCatalogue({ id: 1, createdMs: 0, database: 'd', flushed: version.flushed, tables })
  const decoded = await decodeCatalogue('catalogue', bytes)
  clearImmediate(next)
  expect([decoded.tables.length, decoded.tables.at(-1)]).toEqual([2000, tables.at(-1)])
  expect(turns).toBeGreaterThan(10)
})

test.each([
  ['inner lists', { list: [] }, { inner: [{ a: 1 }, { b: 2 }] }],
  ['text that looks like the end of an item', { list: [] }, { text: '},{' }],
  ['a second list', { list: [], other: Array(30_000).fill({ a: 1 }) }, { a: 'é' }]
])('a line with %s is decoded like any JSON', (_, object, item) => {
  const items = Array.from({ length: 9000 }, (_, at) => ({ at, ...item }))
  const line = atOnce(encodeListLine(object, 'list', items, (one) => one))
  const decoded = atOnce(
    decodeListLine(
      line.subarray(0, -1),
      'list',
      (one) => one,
      () => true
    )
  )
  expect(JSON.stringify({ ...(decoded?.object as object), list: decoded?.items })).toBe(
    JSON.stringify({ ...object, list: items })
  )
})

test.each(sampleInCi([false, true], 2))(
  'a manifest of several megabytes is opened, followed and backed up (key: %s)',
  async (hasKey) => {
    const [path, key] = [scratch(), hasKey ? { encryptionKey: Buffer.alloc(32, 1) } : {}]
    const keys = Array.from({ length: 60 }, (_, at) => noise(at, 40_000)).sort()
    const options = { ...key, tableBytes: 32 << 10 }
    const first = await open(join(path, 'db'), options)
    for (const one of keys) await first.put(one, 'value')
    await first.compact()
    await first.close()
    await using db = await open(join(path, 'db'), options)
    expect(fileCountOf(db.stats())).toBe(keys.length)
    await using reader = await open(join(path, 'db'), { ...key, readOnly: true })
    await db.put('~', 'later')
    await db.flush()
    await reader.refresh()
    await db.backup(join(path, 'backup'))
    await restore(join(path, 'backup'), join(path, 'restored'), hasKey ? { storageKey: Buffer.alloc(32, 1) } : {})
    await using restored = await open(join(path, 'restored'), key)
    for (const one of [db, reader, restored]) expect(await one.keys().all()).toEqual([...keys, '~'])
  }
)
