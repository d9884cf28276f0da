// The input of `varve import <url>`. The data of each node is downloaded into a temporary RDB file. All files are checked
// before the first entry is yielded.
import { endpointText } from '../../../../base/net/addresses.ts'
import type { KeyRecord } from '../../../../base/rdb/read-file.ts'
import { withTarget } from '../../../../tooling/connection/address.ts'
import { isReplyError, type Target } from '../../../../tooling/connection/wire.ts'
import { exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { plural, say } from '../../../../tooling/terminal/output.ts'
import { shown } from '../../entry.ts'
import type { Input } from '../../input.ts'
import { isEntry } from '../../read.ts'
import { Download, downloadDirectory } from '../download.ts'
import { openRdb, type RdbOptions } from '../rdb-file.ts'
import { type ScratchPlace, scratchPlace } from '../temporary-file.ts'
import { Completeness, type CompletenessOptions } from './completeness.ts'
import { keyCountsOf } from './keys.ts'
import { checkShardsCover, infoIn, type Node, nodesOf } from './nodes.ts'
import { downloadSnapshot } from './replica.ts'
import { downloadKeys } from './scan.ts'
import { type Method, type SourceFlags, sourceOf } from './source.ts'

export interface ServerOptions extends RdbOptions, SourceFlags, CompletenessOptions {
  /** Undefined means as a replica if the source allows that, and else by SCAN. */
  readonly method?: Method | undefined
}

/** The download of one node. */
interface Part {
  readonly node: Node
  readonly place: ScratchPlace
  readonly completeness: Completeness
}

/** `target` is undefined unless the entries go to a server. */
export async function openServer(url: string, options: ServerOptions, target: Target | undefined): Promise<Input> {
  const source = await sourceOf(url, options)
  const sourceDb = options.sourceDb ?? source.database
  const reading = { ...options, sourceDb }
  const nodes = await nodesOf({ ...source, database: sourceDb }, options.singleNode)
  if (target !== undefined) await checkTarget(target, nodes, reading)
  const directory = await downloadDirectory()
  const files: Input[] = []
  const close = async (): Promise<void> => {
    await Promise.all(files.map((file) => file.close()))
    directory.remove()
  }
  try {
    const parts = await Promise.all(
      nodes.map(
        async (node, i): Promise<Part> => ({
          node,
          place: scratchPlace(directory.path, `${i}.rdb`),
          completeness: await Completeness.begin(node)
        })
      )
    )
    const methods: Method[] = []
    // The moments of the nodes are closer together if no check lies between them.
    for (const part of parts) methods.push(await download(part, reading))
    await Promise.all(parts.map(({ completeness }) => completeness.end()))
    await checkShardsCover(nodes)
    for (const [i, { node, place, completeness }] of parts.entries()) {
      const name = `The data of ${endpointText(node.source)}`
      const isScan = methods[i] === 'scan'
      const onCheckedKey = isScan ? undefined : ({ database }: KeyRecord) => completeness.addKeys(database, 1)
      files.push(await openRdb(place, { ...reading, name, isOfServer: true, wasChecksummed: isScan, onCheckedKey }))
      completeness.check(options)
    }
    const method = methods.includes('scan') ? 'scan' : 'replica'
    for (const sentence of sentencesOf(nodes, method, reading)) options.report.assume(sentence)
    return { ...inSequence(files), name: `${source.tls ? 'rediss' : 'redis'}://${endpointText(source)}`, method, close }
  } catch (error) {
    await close()
    throw error
  }
}

/**
 * A wrong address or login of the target shows before the source has done any work. An import of a server into itself
 * would undo the writes since the download.
 */
async function checkTarget(target: Target, nodes: readonly Node[], options: ServerOptions): Promise<void> {
  const reply = await withTarget(target, (wire) =>
    wire.call('INFO', 'replication').catch((error: unknown) => {
      if (isReplyError(error) && error.word !== 'NOAUTH') return null
      throw error
    })
  )
  // The members of a cluster share this id.
  const id = infoIn(reply).get('master_replid')
  const isTarget = ({ source, info }: Node): boolean =>
    endpointText(source) === endpointText(target) || (id !== undefined && id === info.get('master_replid'))
  const { prefix, db, sourceDb } = options
  const isCopy = Boolean(prefix) || (db !== undefined && sourceDb !== undefined && db !== sourceDb)
  if (isCopy || !nodes.some(isTarget)) return
  throw exit(exitCodes.usage, 'The source and the target are the same server. Name the target with --host and --port.')
}

async function download(
  { node, place, completeness }: Part,
  { method, report, skipUnsupported }: ServerOptions
): Promise<Method> {
  using file = new Download(place)
  const { source, info } = node
  const endpoint = endpointText(source)
  if (method !== 'scan') {
    const refusal = await downloadSnapshot(source, file)
    if (refusal === undefined) return 'replica'
    const sentence = `The source ${endpoint} gives no snapshot (${refusal}).`
    if (method === 'replica') {
      throw exit(exitCodes.failed, `${sentence} Allow PSYNC and REPLCONF for the user, or leave out --method.`)
    }
    say(`${sentence} Reading it with SCAN and DUMP.`)
  }
  if (info.get('master_link_status') === 'down') {
    report.assume(`${endpoint} is a replica without its master, so its data may be old or incomplete.`)
  }
  await downloadKeys(node, file, { report, skipUnsupported, completeness })
  return 'scan'
}

function* sentencesOf(
  nodes: readonly Node[],
  method: Method,
  { singleNode, sourceDb }: ServerOptions
): Generator<string> {
  const [{ isInCluster, info }] = nodes as [Node]
  if (isInCluster && singleNode) yield 'The source is a node of Redis Cluster, and gave only its own keys.'
  else if (isInCluster) yield `The source is a Redis Cluster with ${plural(nodes.length, 'master')}.`
  if (method === 'scan') {
    yield 'The keys were read with SCAN and DUMP, which is no single moment: writes meanwhile may be missing in part.'
  } else {
    const whose = nodes.length === 1 ? 'the source' : 'each master, taken one after the other'
    yield `The keys are those of one moment of ${whose}. Later writes are not imported.`
  }
  const others = [...keyCountsOf(info).keys()].filter((database) => database !== (sourceDb ?? database))
  if (others.length > 0) yield `Only database ${sourceDb} is imported. These have keys too: ${others.join(', ')}.`
}

function inSequence(files: readonly Input[]): Omit<Input, 'name' | 'close'> {
  return {
    noun: 'entries',
    total: files.reduce((sum, { total = 0 }) => sum + total, 0),
    done: () => files.reduce((sum, file) => sum + file.done(), 0),
    placeOf: (item) => (isEntry(item) ? `The key ${shown(item.key)}` : 'A library of functions'),
    async *items() {
      for (const file of files) yield* file.items()
    }
  }
}
