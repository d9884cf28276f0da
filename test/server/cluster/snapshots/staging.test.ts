// Tests the directory in which the tables of a snapshot are collected.

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'

import { becomeMember, type Member, openMember } from '../../../../lib/member/member.ts'
import { offerOf, Staging } from '../../../../server/cluster/snapshots/staging.ts'
import { Chunks, readHead, snapshotBytes } from '../../../../server/cluster/snapshots/stream.ts'
import { entriesOf, newMember } from '../../../lib/support/members.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { findMarks } from '../../../support/marks.ts'

async function memberIn(directory: string, encryptionKey?: string): Promise<Member> {
  const options = { ...(encryptionKey && { encryptionKey }), compression: 'none' } as const
  await becomeMember(directory, newMember, options)
  return openMember(directory, options)
}

test('a table that is damaged while later ones arrive fails the transfer, and is received again', async () => {
  using directory = temporaryDirectory()
  await using source = await memberIn(join(directory.path, 'source'))
  await using target = await memberIn(join(directory.path, 'target'))
  for (const index of [1, 2]) {
    const entries = entriesOf(1, index, index, 'value')
    source.log.append(entries)
    await source.apply(entries)
    await source.flush()
  }
  const { version } = source.pin()
  const [first, second] = version.levels.flat().map((table) => readFileSync(source.pathOf(table))) as [Buffer, Buffer]
  const incoming = join(directory.path, 'target', 'incoming')
  const [firstName = ''] = offerOf(version).keys()
  const staging = new Staging(target, join(directory.path, 'target'))
  async function* transfer(damages: boolean) {
    yield* [Buffer.of(0, 0, 0, 0), first]
    if (!damages) return
    const bytes = Buffer.from(first)
    bytes.writeUInt8(bytes.readUInt8(bytes.length - 20) ^ 0xff, bytes.length - 20)
    writeFileSync(join(incoming, firstName), bytes)
    yield* [Buffer.of(1, 0, 0, 0), second]
  }

  const failed = staging.receive(version, await staging.prepare(offerOf(version)), new Chunks(transfer(true)), () => {})
  await expect(failed).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
  expect(readdirSync(incoming)).not.toContain(firstName)

  const offsets = await staging.prepare(offerOf(version))
  expect(offsets).toEqual([0, second.length])
  await target.install(await staging.receive(version, offsets, new Chunks(transfer(false)), () => {}))
  expect(await target.database.count()).toBe(2)
})

test('the source reads no further than it has sent, and holds back the end of a damaged table', async () => {
  using directory = temporaryDirectory()
  await using source = await memberIn(directory.path)
  const entries = entriesOf(1, 1, 2_000, 'value')
  source.log.append(entries)
  await source.apply(entries)
  await source.flush()
  const { version } = source.pin()
  const [path = ''] = version.levels.flat().map((table) => source.pathOf(table))
  const file = readFileSync(path)
  file.writeUInt8(file.readUInt8(1_000) ^ 0xff, 1_000)
  writeFileSync(path, file)

  const bytes = new Chunks(snapshotBytes(source, version, { leader: 1, offsets: [] }))
  await readHead(bytes)
  expect((await bytes.take(4)).readUInt32LE()).toBe(0)
  const half = file.length >> 1
  expect((await bytes.take(half)).equals(file.subarray(0, half))).toBe(true)
  await expect(bytes.take(file.length - half)).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
})

const [a, b] = ['1a'.repeat(32), '2b'.repeat(32)]

test.each([
  ['another key', a, b],
  ['a key only at the source', a, undefined],
  ['a key only at the receiver', undefined, b]
])('with %s, a transfer continues inside a page, and repeats a torn table', async (_, sourceKey, targetKey) => {
  using directory = temporaryDirectory()
  const path = join(directory.path, 'target')
  await using source = await memberIn(join(directory.path, 'source'), sourceKey)
  await using target = await memberIn(path, targetKey)
  const entries = entriesOf(1, 1, 200, 'a marked value')
  source.log.append(entries)
  await source.apply(entries)
  await source.flush()
  const { version } = source.pin()
  const staging = new Staging(target, path)
  const transfer = async (bytesMax = Number.POSITIVE_INFINITY) => {
    const offsets = await staging.prepare(offerOf(version))
    const all = new Chunks(snapshotBytes(source, version, { leader: 1, offsets }))
    await readHead(all)
    async function* cut() {
      if (await all.isAtEnd()) return
      yield await all.take(4)
      yield await all.some(bytesMax)
    }
    return staging.receive(version, offsets, new Chunks(cut()), () => {})
  }

  await expect(transfer(1_000)).rejects.toThrow('cut short')
  const staged = join(path, 'incoming', [...offerOf(version).keys()].join())
  writeFileSync(staged, Buffer.alloc(statSync(staged).size))
  await expect(transfer()).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
  for (const _ of [1, 2, 3]) await expect(transfer(1_000)).rejects.toThrow('cut short')
  expect(await staging.prepare(offerOf(version))).toEqual([3_000])
  expect(findMarks(path, ['a marked value']).length > 0).toBe(targetKey === undefined)
  await target.install(await transfer())
  expect(await target.database.count()).toBe(200)
})
