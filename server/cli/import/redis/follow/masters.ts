// Masters: finds the nodes to follow, also after a failover, for which it remembers their replicas.

import { endpointText } from '../../../../base/net/addresses.ts'
import { ReplyError } from '../../../../base/protocol/resp-replies.ts'
import { temporaryExit } from '../../../../cli/connection/retry.ts'
import { exit, exitCodes, isExit } from '../../../../cli/terminal/exit.ts'
import { SourceConnection } from '../live/connection.ts'
import { type Info, type Node, nodesOf, partOf, productOf } from '../live/nodes.ts'
import { nodeAt, type Source } from '../live/source.ts'

export interface Master extends Node {
  /** Its slots as CLUSTER NODES lists them, or `all`. A failover keeps this name. */
  readonly name: string
}

/** A point in the replication stream of a master. */
export interface Position {
  /** The replication id. */
  readonly id: string
  readonly offset: number
  /** The database that the stream has selected there. */
  readonly database: number
}

export const withoutFollow = 'Without --follow, the import copies it once, while its writers are stopped.'

/** False after most restarts of the node, and for another server. */
export const knowsStream = (info: Info, id: string | undefined): boolean =>
  id === info.get('master_replid') || id === info.get('master_replid2')

/** Whether the node's history includes the position, and its backlog has all that came later. */
export function canContinue(info: Info, { id, offset }: Omit<Position, 'database'>): boolean {
  const number = (name: string): number => Number(info.get(name))
  const isInHistory =
    id === info.get('master_replid') || (id === info.get('master_replid2') && offset < number('second_repl_offset'))
  const isKept = number('repl_backlog_active') === 1 && offset + 1 >= number('repl_backlog_first_byte_offset')
  return isInHistory && isKept && offset <= number('master_repl_offset')
}

const othersMax = 16

const distinct = (all: readonly Source[]): Source[] => [...new Map(all.map((one) => [endpointText(one), one])).values()]

export class Masters {
  readonly #url: Source
  #last: Source
  #others: readonly Source[] = []
  /** The latest replication id, if the source is no cluster. */
  #id: string | undefined

  constructor(url: Source) {
    this.#url = this.#last = url
  }

  async find(): Promise<readonly Master[]> {
    let fault: unknown
    for (const source of distinct([this.#last, ...this.#others, this.#url])) {
      try {
        const nodes = await nodesOf(source)
        const isTrusted = [this.#url, this.#last].map(endpointText).includes(endpointText(source))
        if (!isTrusted && !this.#isSuccessor(nodes[0] as Node)) continue
        const masters = await Promise.all(nodes.map((node) => this.#named(node)))
        this.#last = source
        return masters
      } catch (error) {
        if (!isExit(error)) throw error
        fault ??= error
      }
    }
    throw fault
  }

  /** Takes INFO of a source that is no cluster. */
  noteReplicas(info: Info): void {
    const replicas = [...info].filter(([name]) => /^slave\d+$/.test(name))
    this.#id = info.get('master_replid')
    this.#note(replicas.map(([, value]) => [partOf(value, 'ip'), partOf(value, 'port')]))
  }

  /** The `name` that a node of a cluster has at present. Slots that are moving follow in brackets. */
  async nameAt(connection: SourceConnection): Promise<string> {
    const reply = await connection.call('CLUSTER', 'NODES')
    if (reply instanceof ReplyError) throw connection.refusal('CLUSTER NODES', reply)
    this.#note([...String(reply).matchAll(/^\w+ ([\w.:-]+):(\d+)@/gm)].map((match) => match.slice(1)))
    return /\bmyself\b.* connected(.*)/.exec(String(reply))?.[1]?.trim() ?? ''
  }

  #note(addresses: readonly (string | undefined)[][]): void {
    // An import is a replica with the port 0.
    const others = addresses.flatMap(([host, port]) =>
      host && Number(port) > 0 ? nodeAt(this.#url, host, Number(port)) : []
    )
    // A replica leaves its master when it is promoted, so former ones are kept.
    this.#others = distinct([...others, ...this.#others]).slice(0, othersMax)
  }

  #isSuccessor({ info, isInCluster }: Node): boolean {
    if (this.#id === undefined) return isInCluster
    return info.get('role') === 'master' && info.get('master_replid2') === this.#id
  }

  async #named(node: Node): Promise<Master> {
    const [{ info }, endpoint] = [node, endpointText(node.source)]
    const obstacle = obstacleIn(info)
    if (obstacle !== undefined)
      throw exit(exitCodes.failed, `The source ${endpoint} cannot be followed: ${obstacle}. ${withoutFollow}`)
    if (info.get('master_link_status') === 'down')
      throw temporaryExit(`The source ${endpoint} is a replica without its master.`)
    if (!node.isInCluster) return { ...node, name: 'all' }
    using connection = await SourceConnection.open(node.source)
    const name = await this.nameAt(connection)
    if (name === '' || name.includes('[')) throw temporaryExit(`Slots of the source ${endpoint} are moving.`)
    return { ...node, name }
  }
}

function obstacleIn(info: Info): string | undefined {
  if (info.has('varve_version')) return 'it is varve, whose PSYNC sends no writes after the snapshot'
  if (!info.has('master_repl_offset')) return 'it forbids INFO, or shows no offset for PSYNC there'
  if (Number.parseInt(info.get('redis_version') ?? '', 10) >= 7) return undefined
  return `it is ${productOf(info)}, and versions before 7.0 send no exact expiry times to replicas`
}
