// `varve encrypt`, `varve rekey` and `varve decrypt`: change how a closed data directory is encrypted.

import { existsSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Command } from 'commander'
import { type ChangedKey, open, type Rewritten } from '../../lib/index.ts'
import { changeKeyIn, type KeyOption, parseKey, rewriteIn } from '../../lib/internal/tools.ts'
import { removeWorkingCopies } from '../cluster/member/recovery/working-copy.ts'
import { copying, type JsonFlag } from '../tooling/local/copying.ts'
import { leftoverText } from '../tooling/local/database-errors.ts'
import { keyFor, keyInFile } from '../tooling/local/storage-key.ts'
import { exit, exitCodes, messageOf } from '../tooling/terminal/exit.ts'
import { examples, plural, print, printJson, say } from '../tooling/terminal/output.ts'

interface Flags extends JsonFlag {
  readonly newKeyFile?: string
}

const commandOf = (name: string, description: string, example: string): Command =>
  new Command(name)
    .description(description)
    .argument('<dir>', 'data directory that no process has open')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples(`varve ${name} ./secrets ${example}`))

const newKeyFlag = [
  '--new-key-file <file>',
  'file with the new key, as "openssl rand -hex 32" prints it (default: VARVE_NEW_STORAGE_KEY)'
] as const

const keepOldKey =
  'Earlier backups and checkpoints still need the old key. So does an archive, for the moments before its next base backup.'
const stayPlain =
  'Earlier backups, checkpoints and archives stay plain, and deleted plain files can stay on the medium.'

const noKeyChecked = 'No key was checked. Encrypted backups, checkpoints and archives still need their key.'
const sameKey =
  'The key is unchanged, so keep it. If you meant to change it, check which file has which key. Earlier copies need the key that they were made with. If this key has leaked, only another one helps.'

export const encryptCommand = (): Command =>
  commandOf('encrypt', 'encrypt a data directory, or encrypt it anew, by rewriting it', '--new-key-file first.key')
    .option(...newKeyFlag)
    .action(async (dir: string, flags: Flags) => {
      const newEncryptionKey = newKeyOf(flags)
      const old = await keyFor(dir, true)
      const done = await copying('encrypt', async (_, options) => {
        const rewritten = await rewriteIn(dir, { ...options, ...old, newEncryptionKey })
        return tidied(dir, { encryptionKey: newEncryptionKey }, rewritten)
      })
      const note = done?.isKeyUnchanged ? sameKey : old.encryptionKey ? keepOldKey : stayPlain
      if (done) report(done, flags, `${dir} is encrypted: ${sizeOf(done)}`, note)
    })

export const rekeyCommand = (): Command =>
  commandOf(
    'rekey',
    'change the key of a data directory without rewriting it; after a leak, use encrypt',
    '--storage-key-file first.key --new-key-file second.key'
  )
    .option(...newKeyFlag)
    .action(async (dir: string, flags: Flags) => {
      const newEncryptionKey = newKeyOf(flags)
      const { encryptionKey } = await keyFor(dir)
      if (encryptionKey === undefined) {
        const advice = '"varve encrypt" encrypts a plain directory.'
        throw exit(exitCodes.usage, `Name the file of the present key with --storage-key-file. ${advice}`)
      }
      const done = await copying('rekey', async () =>
        tidied(dir, { encryptionKey: newEncryptionKey }, await changeKeyIn(dir, { encryptionKey, newEncryptionKey }))
      )
      const note = `${keepOldKey} If the old key has leaked, also run "varve encrypt".`
      if (done?.isKeyUnchanged) report(done, flags, `${dir} had the key of --new-key-file already`, sameKey)
      else if (done) report(done, flags, `${dir} has the new key`, note)
    })

export const decryptCommand = (): Command =>
  commandOf(
    'decrypt',
    'rewrite a data directory in plain text, and let it write to encrypted backups and archives',
    '--storage-key-file second.key'
  ).action(async (dir: string, flags: Flags) => {
    const old = await keyFor(dir)
    const done = await copying('decrypt', async ({ rewrite }, options) =>
      tidied(dir, {}, await rewrite(dir, { ...options, ...old, newEncryptionKey: null }))
    )
    if (done?.isKeyUnchanged) report(done, flags, `${dir} was plain already`, noKeyChecked)
    else if (done) report(done, flags, `${dir} is plain: ${sizeOf(done)}`, keepOldKey)
    if (done) say('This database may write plain copies to backups and archives that are encrypted.')
  })

function newKeyOf({ newKeyFile }: Flags): Buffer {
  if (newKeyFile !== undefined) return keyInFile('--new-key-file', newKeyFile)
  const { VARVE_NEW_STORAGE_KEY: text } = process.env
  if (!text) throw exit(exitCodes.usage, 'Give the new key with --new-key-file. Make one with: openssl rand -hex 32')
  try {
    return parseKey(text, 'The variable VARVE_NEW_STORAGE_KEY')
  } catch (error) {
    throw exit(exitCodes.usage, messageOf(error))
  }
}

/** The names of a server's temporary files by their folder. A program may keep other files in the directory. */
const temporaryNames = { incoming: /^[\da-f]+\.sst$/, requests: /^(pin-)?[\da-f]{8}-[\da-f-]{27}(\.|$)/ }

/** Removes what a killed server has left in the former form. The lock keeps a server from starting meanwhile. */
async function tidied<Result>(dir: string, key: KeyOption, result: Result): Promise<Result> {
  const remove = (...names: string[]): Promise<void> => rm(join(dir, ...names), { recursive: true, force: true })
  await using _locked = await open(dir, { ...key, readOnly: true, lock: true })
  for (const [folder, pattern] of Object.entries(temporaryNames)) {
    for (const name of await readdir(join(dir, folder)).catch(() => []))
      if (pattern.test(name)) await remove(folder, name)
  }
  if (existsSync(join(dir, 'expiries', 'CURRENT'))) await remove('expiries')
  await removeWorkingCopies(dir)
  return result
}

const sizeOf = ({ tables, bytes }: Rewritten): string => `${plural(tables, 'table')}, ${bytes} bytes`

function report(done: ChangedKey, { json }: Flags, summary: string, note: string): void {
  if (json) printJson(done)
  else print(summary)
  for (const leftover of done.leftovers) say(leftoverText(leftover))
  say(note)
}
