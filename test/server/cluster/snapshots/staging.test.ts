// Tests the directory in which the tables of a snapshot are collected.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { becomeMember, type Member, openMember } from '../../../../lib/member/member.ts'
import { offerOf, Staging } from '../../../../server/cluster/snapshots/staging.ts'
import { Chunks } from '../../../../server/cluster/snapshots/stream.ts'
import { entriesOf, newMember } from '../../../lib/support/members.ts'
import { temporaryDirectory } from '../../../support/directory.ts'

async function memberIn(directory: string): Promise<Member> {
  await becomeMember(directory, newMember)
  return openMember(directory)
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
    yield first
    if (!damages) return
    const bytes = Buffer.from(first)
    bytes.writeUInt8(bytes.readUInt8(bytes.length - 20) ^ 0xff, bytes.length - 20)
    writeFileSync(join(incoming, firstName), bytes)
    yield second
  }

  const failed = staging.receive(version, await staging.prepare(offerOf(version)), new Chunks(transfer(true)))
  await expect(failed).rejects.toMatchObject({ code: 'VARVE_CORRUPTION' })
  expect(readdirSync(incoming)).not.toContain(firstName)

  const offsets = await staging.prepare(offerOf(version))
  expect(offsets).toEqual([0, second.length])
  await target.install(await staging.receive(version, offsets, new Chunks(transfer(false))))
  expect(await target.database.count()).toBe(2)
})
