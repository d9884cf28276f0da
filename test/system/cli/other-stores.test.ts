// The commands leave the databases of other stores alone, and take no URL for a path.

import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { closedDatabase } from '../../lib/support/databases.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { lmdbAt, stateOf } from '../../support/other-stores.ts'
import { varve } from '../../support/varve.ts'

let own: string
let repository: string
let entries: string
let cluster: string

beforeAll(async () => {
  own = await closedDatabase()
  repository = scratch()
  await using db = await open(own)
  await db.backup(repository)
  entries = join(scratch(), 'entries.csv')
  writeFileSync(entries, 'key,value\na,1\n')
  cluster = join(scratch(), 'member.yaml')
  writeFileSync(cluster, 'replication: { port: 0 }\npeers: [{ host: 127.0.0.1, port: 1 }]\n')
})

/** `varve serve` installs handlers for signals, so it gets a process of its own. */
const runCommand = (args: readonly string[]) => (args[0] === 'serve' ? varve(args, { cwd: process.cwd() }) : run(args))

/** Makes an empty directory the working directory until the end of the test. */
function enterScratch(): string {
  const [before, directory] = [process.cwd(), scratch()]
  process.chdir(directory)
  atEnd(() => process.chdir(before))
  return directory
}

const commandsOn = (path: string): string[][] => [
  ['serve', '--port', '0', '--data-dir', path],
  ['serve', '--port', '0', '--data-dir', path, '-f', cluster],
  ['doctor', path],
  ['verify', path],
  ['inspect', 'wal', path],
  ['repair', path],
  ['compact', path],
  ['restore', repository, path],
  ['backup', path, repository],
  ['backup', own, path],
  ['backups', path],
  ['checkpoint', own, path],
  ['cluster', 'recover', path],
  ['import', entries, '--dir', path],
  ['import', path, '--dry-run'],
  ['export', '-', '--dir', path]
]

// test/lib/database/other-stores.test.ts has the other kinds of stores.
test('every command names the store and changes nothing', async () => {
  const path = await lmdbAt(join(scratch(), 'store'))
  const before = stateOf(path)
  for (const command of commandsOn(path)) {
    const { code, stdout, stderr } = await runCommand(command)
    const name = command.join(' ')
    expect(stdout + stderr, name).toMatch(/holds a database of lmdb.*varve import --from lmdb/)
    expect(code, name).toBe(command[0] === 'doctor' ? 1 : 2)
    expect(stateOf(path), name).toEqual(before)
  }
})

test('every command refuses a URL', async () => {
  const cwd = enterScratch()
  const url = 'example://bucket/x.jsonl'
  const others = [
    ['export', url, '--dir', own],
    ['cluster', 'recover', own, url],
    ['config', 'check', url]
  ]
  for (const command of [...commandsOn(url), ...others]) {
    const { code, stderr } = await runCommand(command)
    expect([code, stderr], command.join(' ')).toEqual([2, expect.stringContaining('not a URL')])
  }
  expect(readdirSync(cwd)).toEqual([])
})

test.each([
  ['backup.dir', 'a path, s3://'],
  ['storage.data_dir', 'only archive.url']
])('%s refuses an unknown URL, in the file and as a variable', async (key, words) => {
  const cwd = enterScratch()
  writeFileSync(join(cwd, 'server.yaml'), `${key.replace('.', ':\n  ')}: example://bucket/x\n`)
  const env = { [`VARVE_${key.replace('.', '_').toUpperCase()}`]: 'example://bucket/x' }
  const runs = [await run(['config', 'check', 'server.yaml']), await run(['config', 'print'], { env })]
  for (const { code, stderr } of runs) expect([code, stderr]).toEqual([2, expect.stringContaining(words)])
})
