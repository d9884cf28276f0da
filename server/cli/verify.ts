// `varve verify <dir>`: reads and checks every byte of a data directory or a backup directory. It writes nothing and
// needs no server.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Command } from 'commander'
import { plural } from './support/copying.ts'
import { CollectionProgress, collectionJson, collectionText } from './support/damaged-collections.ts'
import { databaseExit, exitCodes } from './support/exit.ts'
import { examples, print, printJson, say } from './support/output.ts'
import { Progress } from './support/progress.ts'

type Verification = Awaited<ReturnType<typeof import('../../lib/index.ts').verify>>

export const verifyCommand = (): Command =>
  new Command('verify')
    .description(
      'check every file and collection of a data directory, or a backup directory; exit code 1 if one is damaged'
    )
    .argument('<dir>', 'backup directory, or data directory that is closed or shared')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve verify ./data', 'varve verify ./data --json', 'varve verify /mnt/backups'))
    .action(async (dir: string, flags: { json?: boolean }) => {
      const result = await verifyWithProgress(dir)
      if (flags.json) printJson(jsonOf(result))
      else for (const line of linesOf(result)) print(line)
      if (result.ok) return
      const isMember = existsSync(join(dir, 'cluster.json'))
      say(!isMember ? advice : result.files.every(({ ok }) => ok) ? memberCollectionAdvice : memberAdvice)
      process.exitCode = exitCodes.failed
    })

const advice =
  'Copy the directory first. Then restore a backup with "varve restore", or save what is readable with "varve repair".'
const memberAdvice =
  'This directory belongs to a member of a cluster. Start it with "varve serve": it replaces damaged tables by those of the leader.'

const memberCollectionAdvice =
  'This directory belongs to a member of a cluster. Run "varve cluster verify". Replace this member if it differs from the others; otherwise delete the damaged keys.'

const jsonOf = ({ collections, ...rest }: Verification): object => ({
  ...rest,
  ...(collections && { collections: { ...collections, damaged: collections.damaged.map(collectionJson) } })
})

function collectionLinesOf({ count, damaged, orphans, error }: NonNullable<Verification['collections']>): string[] {
  const lines = damaged.map((one) => `DAMAGED  ${collectionText(one)}: ${one.error}`)
  if (orphans > 0)
    lines.push(
      `${plural(orphans, 'deleted collection')} still ${orphans === 1 ? 'takes' : 'take'} space, which is no damage`
    )
  if (error !== undefined) lines.push(`not all collections could be checked: ${error}`)
  if (damaged.length > 0)
    lines.push(`${damaged.length} of ${plural(count, 'collection')} ${damaged.length === 1 ? 'is' : 'are'} damaged`)
  else if (error === undefined)
    lines.push(count === 1 ? 'the only collection is well' : `all ${count} collections are well`)
  return lines
}

function linesOf({ files, collections }: Verification): string[] {
  const lines = files.map(({ name, bytes, ok, error }) =>
    ok ? `ok       ${name} (${bytes} bytes)` : `DAMAGED  ${name} (${bytes} bytes): ${error ?? 'unknown'}`
  )
  const damaged = files.filter((file) => !file.ok).length
  const verdict = `${damaged} ${damaged === 1 ? 'file is' : 'files are'} damaged`
  lines.push(damaged === 0 ? `all ${files.length} files are well` : verdict)
  return collections === undefined ? lines : [...lines, ...collectionLinesOf(collections)]
}

async function verifyWithProgress(dir: string): Promise<Verification> {
  const progress = new Progress('verify')
  const collections = new CollectionProgress(() => progress.end())
  const onProgress = (done: number, total: number): void => progress.update({ done, total, isBytes: true })
  try {
    const { verify, verifyBackup } = await import('../../lib/index.ts')
    const keepsBackups = existsSync(join(dir, 'backups')) && !existsSync(join(dir, 'CURRENT'))
    if (keepsBackups) return await verifyBackup(dir, { onProgress })
    return await verify(dir, { onProgress, onCollectionProgress: collections.update })
  } catch (error) {
    throw databaseExit(error)
  } finally {
    progress.end()
    collections.end()
  }
}
