// The administrator that `auth.user` has made, when the configuration changes.
import { expect, test } from 'vitest'
import { Users } from '../../../../server/core/auth/users.ts'
import { useCheapHashes } from '../../support/users.ts'
import { bytes, MemberRecords, Records, rules } from './support/records.ts'

useCheapHashes()

const turnedOn = (users: Users): string[] => users.list().flatMap(({ name, isOn }) => (isOn ? name : []))

async function started(records: Records, name?: string, password = 'pw'): Promise<Users> {
  const users = await Users.open({ records })
  if (name !== undefined) await users.seed(name, bytes(password))
  return users
}

class RefusingRecords extends MemberRecords {
  code: string | undefined = 'NOT_LEADER'

  override async put(key: string, value: unknown): Promise<void> {
    if (this.code !== undefined) throw Object.assign(new Error('refused'), { code: this.code })
    await super.put(key, value)
  }
}

test('another name turns it off once, and nothing else does', async () => {
  const records = new Records()
  await (await started(records, 'default')).change('ops', rules('on >pw ~* &* +@all'))
  expect(turnedOn(await started(records))).toEqual(['default', 'ops'])
  const renamed = await started(records, 'root')
  expect(turnedOn(renamed)).toEqual(['ops', 'root'])
  await renamed.change('default', rules('on'))
  expect(turnedOn(await started(records, 'root'))).toEqual(['default', 'ops', 'root'])
})

test('a server starts if it cannot mark the user of an earlier release', async () => {
  const records = new RefusingRecords()
  records.code = 'VARVE_DISK_FULL'
  await (await started(records.elsewhere)).change('root', rules('on >pw ~* &* +@all'))
  expect(turnedOn(await started(records, 'root'))).toEqual(['root'])
})

test.each([
  ['stores its login', 'new', undefined, ['new']],
  ['does not undo a later login', 'new', 'newer', ['newer']],
  ['goes back to a former name', 'former', undefined, ['former']],
  ['does not bring back a user that was replaced meanwhile', 'root', 'former', ['former']]
])('a follower that becomes the leader %s', async (_, name, meanwhile, expected) => {
  const records = new RefusingRecords()
  for (const each of ['former', 'root']) await started(records.elsewhere, each)
  const follower = await started(records)
  await expect(follower.seed(name, bytes('other'))).rejects.toThrow('refused')
  await started(records.elsewhere, meanwhile)
  records.tell()
  records.code = undefined
  await follower.seedAsLeader()
  expect(turnedOn(follower)).toEqual(expected)
})
