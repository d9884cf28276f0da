// Processes of different accounts share a directory if they may write it.
import { chmodSync, chownSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { isRoot, skipUnless } from '../../support/skip.ts'
import { type Account, Peer } from './support/peers.ts'

const group = 61_000
const app: Account = { uid: 61_001, groups: [group], umask: 0o002 }
const colleague: Account = { ...app, uid: 61_002 }
const stranger: Account = { ...app, uid: 61_003, groups: [] }
const cronJob: Account = { uid: 0, groups: [], umask: 0o077 }

function directoryOfApp(mode: number): string {
  const path = scratch()
  chownSync(path, app.uid, group)
  chmodSync(path, mode)
  return path
}

describe.runIf(skipUnless('accounts', isRoot, 'needs root to run processes of other accounts'))('accounts', () => {
  test.each([
    ['a cron job of root', 0o700, cronJob],
    ['a member of its group', 0o2770, colleague]
  ])('an application joins %s, and takes over from it', async (_, mode, account) => {
    const path = directoryOfApp(mode)
    const [owner, other] = [await Peer.open(path, {}, account), await Peer.open(path, {}, app)]
    await owner.run((db) => db.increment('count').then(() => db.flush()))
    expect(await other.run((db) => db.increment('count'))).toBe(2)
    await owner.kill()
    await other.outlive(owner)
    expect(await (await Peer.open(path, {}, account)).run((db) => db.increment('count'))).toBe(3)
  })

  test.each([
    ['a private socket', 0o755, 0o022, colleague],
    ['the umask 0', 0o755, 0, colleague],
    ['the directory of a group', 0o2775, 0o002, stranger]
  ])('an account that may only read is refused: %s', async (_, mode, umask, reader) => {
    const path = directoryOfApp(mode)
    await Peer.open(path, {}, { ...app, umask })
    await expect(Peer.open(path, {}, reader)).rejects.toThrow(/right to write the directory/)
  })

  test('root gives only new files to the owner of the directory', async () => {
    const [path, linked] = [directoryOfApp(0o700), join(scratch(), 'linked')]
    writeFileSync(linked, '')
    symlinkSync(linked, join(path, 'LOCK'))
    await (await open(path)).close()
    expect(readdirSync(path).filter((name) => statSync(join(path, name)).uid !== app.uid)).toEqual(['LOCK'])
  })
})
