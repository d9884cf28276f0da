// The final checks of a simulation, after all writes have ended: all nodes hold the same entries, and no acknowledged
// write is missing.
import native from '#native'
import type { Database } from '../../../lib/index.ts'
import { checkCollections } from '../../../lib/internal/tools.ts'
import { type Cell, execute } from '../models.ts'
import { fold, hashText } from '../random.ts'
import { Violation } from '../violation.ts'
import type { ProductionCluster } from './cluster.ts'
import { isReceipt, receiptIn } from './commands.ts'
import { copyDirectory } from './directory-copy.ts'
import type { ProductionNode } from './node.ts'

/** Whether all nodes follow one leader in its term, have applied its whole log, and have no damaged table. */
export function hasConverged({ leader, nodes }: ProductionCluster): boolean {
  const status = leader?.store?.raftStatus
  if (leader === undefined || status === undefined) return false
  return nodes.every(
    ({ store, applied, term }) =>
      store?.leadership.leader === leader.id && term === status.term && applied === status.lastIndex && !store.isDamaged
  )
}

interface Found {
  readonly key: string
  readonly value: string
  readonly sequence: number
}

/** Throws if the nodes differ or an acknowledged write is missing. Returns a hash of the content. */
export async function checkContents(cluster: ProductionCluster): Promise<number> {
  const [first, ...others] = cluster.nodes
  if (first === undefined) return 0
  const entries = await entriesOf(first)
  const expected = entries.map(lineOf)
  for (const node of others) {
    const lines = (await entriesOf(node)).map(lineOf)
    const differing = expected.findIndex((line, i) => lines[i] !== line)
    if (differing < 0 && lines.length === expected.length) continue
    const at = differing < 0 ? expected.length : differing
    const here = lines[at]
    const there = expected[at]
    throw new Violation('equal contents', `Node ${node.id} has ${here}, where node ${first.id} has ${there}.`)
  }
  const keys = new Set(entries.map(({ key }) => key))
  for (const receipt of cluster.receipts) {
    if (keys.has(receipt)) continue
    throw new Violation('nothing acknowledged is lost', `What left the ${receipt} was acknowledged, and is not there.`)
  }
  checkReceipts(entries)
  return expected.reduce((hash, line) => fold(hash, hashText(line)), 0)
}

// Replays all receipts in log order: each recorded reply must be correct for the state that the earlier ones produce.
function checkReceipts(entries: readonly Found[]): void {
  const cells = new Map<string, Cell>()
  const receipts = entries.filter(({ key }) => isReceipt(key)).sort((a, b) => a.sequence - b.sequence)
  for (const { key: name, value } of receipts) {
    const { key, call, reply } = receiptIn(value)
    const before = cells.get(key) ?? null
    const after = execute(before, call)
    if (after.reply.value !== reply.value) {
      throw new Violation(
        'decisions see what is before them',
        `The ${name} says that ${JSON.stringify(call)} of ${key} made ${reply.value}; on ${before} it makes ${after.reply.value}.`
      )
    }
    cells.set(key, after.state)
  }
  const found = new Map(entries.map(({ key, value }) => [key, value]))
  for (const [key, cell] of cells) {
    if (found.get(key) === String(cell)) continue
    throw new Violation('decisions see what is before them', `There is ${found.get(key)} at ${key}, not ${cell}.`)
  }
}

/** Throws if a collection of the node is damaged. Returns their number. */
export async function verifyCollectionsOf({ id, member, host }: ProductionNode): Promise<number> {
  if (member === undefined) return 0
  const { count, damaged, error } = await host.drain(checkCollections(member.database))
  const fault = error ?? damaged[0]?.error
  if (fault !== undefined) throw new Violation('whole collections', `On node ${id}: ${fault}`)
  return count
}

/** Returns a hash of the files of a node's database. */
export async function digestOf({ host }: ProductionNode): Promise<number> {
  let digest = 0
  for (const [path, bytes] of await copyDirectory(host))
    digest = fold(fold(digest, hashText(path)), native.crc32c(bytes))
  return digest
}

const lineOf = ({ key, value, sequence }: Found): string => `${key} = ${value} at ${sequence}`

// Reads all entries and records of a node's database.
async function entriesOf({ member, host }: ProductionNode): Promise<Found[]> {
  if (member === undefined) throw new Error('It is down.')
  const { database } = member
  return host.drain(readAll(database))
}

async function readAll(database: Database<Buffer, Buffer>): Promise<Found[]> {
  const keys = await database.keys({ collections: true }).all()
  const entries = await Promise.all(keys.map((key) => database.storedEntry(key, undefined, true)))
  const records = await database.systemBytes.iterator({}).all()
  return [
    ...keys.map((key, i) => ({
      key: key.toString(),
      value: entries[i]?.isTyped ? `head ${entries[i].value.toString('hex')}` : String(entries[i]?.value),
      sequence: entries[i]?.sequence ?? 0
    })),
    ...records.map(([key, value]) => ({
      key: `record ${key.toString('latin1')}`,
      value: value.toString('latin1'),
      sequence: 0
    }))
  ]
}
