// Compares the keys that a node gives with its own counts from before and after the download. A proxy or an imitation
// of Redis can answer PSYNC or SCAN with a part of its data.
import { isDeepStrictEqual } from 'node:util'
import { endpointText } from '../../../../base/net/addresses.ts'
import { ReplyError } from '../../../../base/protocol/resp-replies.ts'
import { exit, exitCodes, isExit } from '../../../../tooling/terminal/exit.ts'
import { plural } from '../../../../tooling/terminal/output.ts'
import type { Report } from '../../report.ts'
import { SourceConnection } from './connection.ts'
import { isKeyForbidden, keyCountsOf, selectEach } from './keys.ts'
import { type Info, infoIn, type Node, partOf } from './nodes.ts'

/** What a node says about its data. */
interface NodeState {
  info: Info
  /** The number of keys by database. */
  readonly keys: Map<number, number>
  /** Its slots as in CLUSTER NODES, which adds those that are moving in brackets. */
  slots?: string | undefined
  hidesKeys?: boolean
}

export interface CompletenessOptions {
  readonly report: Report
  readonly allowPartial?: boolean | undefined
}

/** These fields of INFO change with each write. */
const writeFields = ['rdb_changes_since_last_save', 'master_repl_offset']

export class Completeness {
  readonly #node: Node
  readonly #before: NodeState
  #after: NodeState
  readonly #given: Map<number, number>

  private constructor(node: Node, before: NodeState) {
    this.#node = node
    this.#before = this.#after = before
    this.#given = new Map([...before.keys.keys()].map((database) => [database, 0]))
  }

  /** Before the download of any node. */
  static async begin(node: Node): Promise<Completeness> {
    return new Completeness(node, await stateOf(node))
  }

  /** After the downloads of all nodes. */
  async end(): Promise<void> {
    this.#after = await stateOf(this.#node)
  }

  addKeys(database: number, count: number): void {
    const given = this.#given.get(database)
    if (given !== undefined) this.#given.set(database, given + count)
  }

  /** Reports each doubt. Ends the program if keys are missing that neither writes nor expiry explain. */
  check({ report, allowPartial }: CompletenessOptions): void {
    const before = this.#before
    const after = this.#after
    const { source } = this.#node
    const name = endpointText(source)
    const refuse = (fault: string, advice: string): void => {
      if (allowPartial) report.assume(fault)
      else
        throw exit(exitCodes.failed, `${fault} Nothing was imported. ${advice}, or accept that with --allow-partial.`)
    }
    if (before.hidesKeys) report.assume(`${name} gave only the keys that the grants of this user cover.`)
    else if (before.keys.size === 0)
      report.assume(`${name} counts no keys in INFO or DBSIZE, so it was not checked that all have arrived.`)
    if (before.slots !== undefined && (before.slots.includes('[') || before.slots !== (after.slots ?? before.slots)))
      refuse(`Slots of ${name} were moving, so keys may be missing.`, 'Import after the move')
    const wasWritten =
      (after.keys.size > 0 && !isDeepStrictEqual(before.keys, after.keys)) ||
      (after.info.size > 0 && writeFields.some((field) => before.info.get(field) !== after.info.get(field)))
    for (const [database, first] of before.keys) {
      const counted = Math.min(first, after.keys.get(database) ?? first)
      const given = this.#given.get(database) ?? 0
      if (given >= counted || database !== (source.database ?? database)) continue
      const fault = `The source ${name} counts ${plural(counted, 'key')} in database ${database}, but gave ${given}.`
      const expiring = Number(partOf(before.info.get(`db${database}`) ?? '', 'expires')) || 0
      if (wasWritten || given + expiring >= counted)
        report.assume(`${fault} The missing keys may have expired or been deleted meanwhile.`)
      else refuse(fault, 'Try the other --method, import from the nodes behind a proxy')
    }
  }
}

/** Has what the node has told before it refused a command or closed the connection. */
async function stateOf(node: Node): Promise<NodeState> {
  const state: NodeState = { info: new Map(), keys: new Map() }
  try {
    using connection = await SourceConnection.open(node.source)
    state.info = infoIn(await connection.call('INFO'))
    const isVarve = state.info.has('varve_version')
    if (isVarve) {
      // Its INFO has only estimates. Its SCAN leaves out keys without a grant, and no prefix grants the empty key.
      const reply = await connection.call('EXISTS', '')
      state.hidesKeys = reply instanceof ReplyError && isKeyForbidden(reply)
    } else for (const [database, keys] of keyCountsOf(state.info)) state.keys.set(database, keys)
    for await (const database of selectEach(connection, node, () => {})) {
      const keys = await connection.call('DBSIZE')
      if (typeof keys !== 'number') break
      // A proxy may answer one of the two commands for a single node.
      state.keys.set(database, Math.max(keys, state.keys.get(database) ?? 0))
    }
    if (node.isInCluster && !isVarve)
      state.slots = /\bmyself\b.* connected(.*)/.exec(String(await connection.call('CLUSTER', 'NODES')))?.[1]
  } catch (error) {
    if (!isExit(error)) throw error
  }
  return state
}
