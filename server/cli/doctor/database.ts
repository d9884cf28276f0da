// The checks of `varve doctor` on a data directory: its lock, manifest, tables and write-ahead log. They are quick
// because they skip the entries of tables; `varve verify` reads every byte.

import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { inspectManifest, inspectTable, inspectWal, type KeyOption, leftoversOf } from '../../../lib/internal/tools.ts'
import { keyErrorText, leftoverText, lockedText } from '../../tooling/local/database-errors.ts'
import { importPhaseAt } from '../../tooling/local/open-import.ts'
import { isShared } from '../../tooling/local/sharing.ts'
import { keyFaultAt, keyFor } from '../../tooling/local/storage-key.ts'
import { codeOf, messageOf } from '../../tooling/terminal/exit.ts'
import { sizeText } from '../../tooling/terminal/output.ts'
import { bad, type Finding, importFindings, warning, well } from './finding.ts'

export async function databaseFindings(directory: string): Promise<readonly Finding[]> {
  if (!existsSync(join(directory, 'CURRENT'))) return [await absenceFinding(directory)]
  const key = await keyFor(directory)
  const keyFault = await keyFaultAt(directory, key)
  if (keyFault !== undefined) return [bad('encryption', keyErrorText(keyFault))]
  const lock = await lockFinding(directory, key)
  const files = await Promise.all([
    fileFinding('manifest', 'edits', 'edit', (write) => inspectManifest(directory, write, key)),
    fileFinding('tables', 'tables', 'table', (write) =>
      inspectTable(directory, (line) => line.startsWith(' ') || write(line), key)
    ),
    fileFinding('log', 'lines', 'line', (write) => inspectWal(directory, write, key))
  ])
  const isBad = files.some(({ state }) => state === 'bad')
  const advice = 'copy the directory first; then varve verify lists the damaged files, and varve repair saves the rest'
  return [
    lock,
    ...files,
    ...(key.encryptionKey === undefined ? [] : await encryptionFindings(directory)),
    ...importFindings(await importPhaseAt(directory)),
    ...(isBad ? [warning('what to do', advice)] : [])
  ]
}

async function encryptionFindings(directory: string): Promise<Finding[]> {
  const leftovers = await leftoversOf(directory).catch(() => [])
  if (leftovers.length === 0) return [well('encryption', 'the database is encrypted, and the key fits')]
  return leftovers.map((leftover) => warning('encryption', leftoverText(leftover)))
}

async function absenceFinding(directory: string): Promise<Finding> {
  try {
    const names = await readdir(directory)
    if (names.some((name) => /^\d+\.(sst|wal)$/.test(name)))
      return bad('database', `${directory} has data, but no file CURRENT. Copy the directory, then run varve repair`)
    const advice = names.includes('backups') ? '. varve verify checks backups' : ''
    return warning('database', `${directory} has no database yet, so none was checked${advice}`)
  } catch (error) {
    return bad('database', `cannot be read: ${messageOf(error)}`)
  }
}

/** Opens the database read-only: this takes the lock unless it is shared, replays the whole log and reads the manifest. */
async function lockFinding(directory: string, key: KeyOption): Promise<Finding> {
  const { open } = await import('../../../lib/index.ts')
  const hasSocket = isShared(directory)
  try {
    const warnings: Finding[] = []
    const events = { 'time-ahead': ({ message }: { message: string }) => warnings.push(warning('database', message)) }
    const database = await open(directory, { ...key, readOnly: true, lock: !hasSocket, events })
    try {
      const { log, levels } = database.stats()
      const bytes = levels.reduce((total, level) => total + level.bytes, 0)
      const use = hasSocket ? 'it was last opened with the option shared' : 'no process has it open'
      return warnings[0] ?? well('database', `${use}; ${sizeText(bytes)} of tables, sequence ${log.lastSequence}`)
    } finally {
      await database.close()
    }
  } catch (error) {
    if (codeOf(error) === 'VARVE_LOCKED') return well('database', `in use: ${lockedText(error)}`)
    return bad('database', `cannot be opened: ${messageOf(error)}`)
  }
}

async function fileFinding(
  name: string,
  many: string,
  one: string,
  inspect: (write: (line: string) => void) => Promise<void>
): Promise<Finding> {
  let count = 0
  try {
    await inspect(() => {
      count++
    })
    return well(name, `${count} ${count === 1 ? one : many}, well as far as checked`)
  } catch (error) {
    return bad(name, messageOf(error))
  }
}
