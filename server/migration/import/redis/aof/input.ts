// The append-only files of Redis as the input of an import. All commands are replayed in a scratch database before
// anything is written, so that none of them acts on the data of the target.
import { basename } from 'node:path'
import { headerBytes, isRdb } from '../../../../base/rdb/read-file.ts'
import { exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { plural } from '../../../../tooling/terminal/output.ts'
import { Progress } from '../../../../tooling/terminal/progress.ts'
import type { Input } from '../../input.ts'
import type { Report } from '../../report.ts'
import { Findings, type RdbOptions } from '../rdb-check.ts'
import { Base } from './base.ts'
import { closeAll, type NamedFile, openFiles } from './files.ts'
import { type Log, LogReader } from './log.ts'
import { ReplayOutcome } from './outcome.ts'
import { Replay, rewriteAdvice } from './replay.ts'
import { Scratch } from './scratch.ts'

/** `path` is a manifest or a single file. Ends the program if a file is damaged, or has something that varve cannot hold. */
export async function openAof(path: string, options: RdbOptions): Promise<Input> {
  const files = openFiles(path)
  let scratch: Scratch | undefined
  const close = async (): Promise<void> => {
    closeAll(files)
    await scratch?.close()
  }
  try {
    const first = files[0] as NamedFile
    const base = isRdb(first.file.bytesAt(0, headerBytes)) ? new Base(first, options) : undefined
    const { logs, count } = await checkLogs(files, base, options.report)
    if (base !== undefined && count === 0) return { ...(await base.whole()), close }
    const findings = new Findings(options)
    const unused = await base?.unused(findings)
    scratch = await Scratch.open(options.nowMs, async (database) => base?.loadUsed(database))
    scratch.hasMarks = base?.hasMarks === true
    const replay = new Replay(scratch, options, base?.version ?? {}, base?.plainKeys)
    replay.beginFile(first.name)
    await replay.run(base?.libraryLoads ?? [])
    await replayAll(replay, logs)
    const outcome = new ReplayOutcome(await scratch.finish(), replay, options)
    await outcome.check(findings)
    options.report.assume(`Replayed ${plural(count, 'command')}.`)
    findings.conclude(basename(path), outcome.hasOneTarget, outcome.needsRewrite ? rewriteAdvice : undefined)
    return { ...outcome.after(unused, basename(path)), close }
  } catch (error) {
    await close()
    throw error
  }
}

/** Less than this shows no progress. */
const quietBytesMax = 2 ** 23

/** Visits the commands of all logs with a line of progress. */
async function readAll(
  title: string,
  logs: readonly Log[],
  read: (log: Log, reader: LogReader, onRead: () => void) => Promise<void>
): Promise<void> {
  const progress = new Progress(title)
  const total = logs.reduce((sum, { start, end }) => sum + end - start, 0)
  let before = 0
  try {
    for (const log of logs) {
      const reader = new LogReader(log)
      const show = (): void => progress.update({ done: before + reader.offset - log.start, total, isBytes: true })
      await read(log, reader, total > quietBytesMax ? show : () => {})
      before += log.end - log.start
    }
  } finally {
    progress.end()
  }
}

/** Returns the logs without an end that is cut off, and the number of their commands. */
async function checkLogs(files: readonly NamedFile[], base: Base | undefined, report: Report) {
  const all = files.map(({ name, file }, i) => ({ name, file, start: (i === 0 && base?.end) || 0, end: file.length }))
  const logs: Log[] = []
  let count = 0
  await readAll('check', all, async (log, reader, onRead) => {
    for await (const commands of reader.commands()) {
      for (const command of commands) base?.used.addKeysOf(command)
      onRead()
    }
    const { cut } = reader
    count += reader.count
    logs.push({ ...log, end: cut?.offset ?? log.end })
    if (cut === undefined) return
    const what = `${log.name} ends within the ${cut.what} at offset ${cut.offset}`
    if (log !== all.at(-1)) throw exit(exitCodes.failed, `${what}, and it is not the last file. Copy the files again.`)
    report.assume(`${what}. Its ${plural(log.end - cut.offset, 'byte')} from there on are left out, as in Redis.`)
  })
  return { logs, count }
}

function replayAll(replay: Replay, logs: readonly Log[]): Promise<void> {
  return readAll('replay', logs, async (log, reader, onRead) => {
    replay.beginFile(log.name)
    for await (const commands of reader.commands()) {
      await replay.run(commands)
      onRead()
    }
  })
}
