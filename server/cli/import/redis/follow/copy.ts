// Replaces all data of the target by snapshots of the masters. The target is not touched before all are checked.
import { randomUUID } from 'node:crypto'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { endpointText } from '../../../../base/net/addresses.ts'
import { exit, exitCodes, isExit } from '../../../../cli/terminal/exit.ts'
import { Progress } from '../../../../cli/terminal/progress.ts'
import { plural } from '../../../terminal/output.ts'
import { isLastPart } from '../../entry.ts'
import type { Input } from '../../input.ts'
import { isEntry } from '../../read.ts'
import { Report } from '../../report.ts'
import { OpenFile } from '../open-file.ts'
import { RdbWalk } from '../rdb-check.ts'
import { openRdb, type RdbOptions } from '../rdb-file.ts'
import type { Feed, SourceContext } from './feed.ts'
import type { Position } from './masters.ts'
import { requestsOfEntry } from './requests.ts'
import type { Writers } from './writers.ts'

/** `claim` is called once the source has proved usable. The writers then have the positions of the snapshots. */
export async function copy(
  feeds: readonly Feed[],
  claim: () => Promise<Writers>,
  context: SourceContext
): Promise<Writers> {
  // Keys that have expired are copied too, because the clock of the source decides.
  const options = { report: new Report(), nowMs: Number.NEGATIVE_INFINITY, isOfServer: true }
  const snapshots = feeds.map((feed) => ({ feed, path: join(context.directory, `${randomUUID()}.rdb`) }))
  const positions: Record<string, Position> = {}
  const inputs: Input[] = []
  try {
    for (const { feed, path } of snapshots) {
      const offset = await feed.beginWithSnapshot(path)
      const name = `The data of ${endpointText(feed.master.source)}`
      inputs.push(await openRdb(path, { ...options, name }).catch(withAdvice))
      positions[feed.master.name] = { id: feed.id, offset, database: streamDatabaseIn(path, options) }
    }
    const writers = await claim()
    for (const writer of writers.all) writer.add(0, { name: 'FLUSHALL', args: [] })
    await writers.enter('copying')
    await writers.changeFunctions({ name: 'FUNCTION', args: [Buffer.from('FLUSH')] })
    const keys = await load(inputs, writers, context)
    await writers.enter('following', positions)
    context.display.notice('copied', [`Copied ${plural(keys, 'key')}.`, ...options.report.sentences].join(' '), {
      keys
    })
    return writers
  } finally {
    await Promise.all(inputs.map((input) => input.close()))
    for (const { path } of snapshots) rmSync(path, { force: true })
  }
}

function withAdvice(error: unknown): never {
  if (!isExit(error) || !error.message.includes('--skip-unsupported')) throw error
  throw exit(exitCodes.failed, `${error.message} --follow cannot leave anything out, so remove it at the source.`)
}

/** A replica passes on the stream of its master, which selects no database after the snapshot. */
function streamDatabaseIn(path: string, options: RdbOptions): number {
  const file = new OpenFile(path, path)
  try {
    const walk = new RdbWalk(file, path, options)
    for (let record = walk.next(); record?.kind === 'field'; record = walk.next())
      if (record.name === 'repl-stream-db') return Math.max(0, Number(String(record.value)))
    return 0
  } finally {
    file.close()
  }
}

/** Returns the number of keys. */
async function load(inputs: readonly Input[], writers: Writers, { attempt }: SourceContext): Promise<number> {
  const progress = new Progress('import')
  const total = inputs.reduce((sum, input) => sum + (input.total ?? 0), 0)
  let count = 0
  try {
    for (const input of inputs) {
      for await (const items of input.items()) {
        for (const item of items) {
          if ('code' in item)
            await writers.changeFunctions({ name: 'FUNCTION', args: [Buffer.from('LOAD'), item.code] })
          if (!isEntry(item)) continue
          const writer = writers.ownerOf(item.key as Buffer)
          if (!writer.hasRoom) await attempt.until(() => writer.hasRoom)
          for (const request of requestsOfEntry(item)) {
            writer.add(item.db ?? 0, request)
            writer.commit()
          }
          if (isLastPart(item)) count++
        }
        progress.update({ done: inputs.reduce((sum, one) => sum + one.done(), 0), total, count })
        await setImmediate()
      }
    }
    progress.update({ done: total, total, count })
    return count
  } finally {
    progress.end()
  }
}
