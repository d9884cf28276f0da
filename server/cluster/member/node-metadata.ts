// NodeMetadata: the data that a node stores about its cluster outside its database. The file is replaced as a whole.
//
//   cluster.json  one line of JSON: {"formatVersion":1,"memberId":…,"lastLeader":…} and the other fields of MetadataState
//
// The format version is the lowest cluster version that a varve must support to start with this directory.
import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { firstClusterVersion, newestClusterVersion } from '../../../lib/internal/base.ts'
import { replaceDataFile } from '../../base/files/replace-file.ts'
import { type NodeId, none } from '../raft/types.ts'
import type { BootstrapRecord } from './bootstrap/bootstrap.ts'
import { isMemberList, type MemberList } from './membership/member-list.ts'

const fileName = 'cluster.json'

interface MetadataState {
  /** A random id that belongs to this directory and is never reused. */
  readonly memberId: NodeId
  readonly bootstrap?: BootstrapRecord | undefined
  readonly lastLeader: NodeId
  /** The node may have voted or acknowledged entries under this id. */
  readonly hasRun?: boolean | undefined
  /** The newest known member list, with the last known addresses. */
  readonly known?:
    | { readonly clusterId: string; readonly roster: MemberList; readonly removed?: readonly number[] }
    | undefined
  /** The members whose addresses in `known` are from before this node moved. */
  readonly unconfirmed?: readonly NodeId[] | undefined
  /** Why this id must not be used again. */
  readonly retired?: string | undefined
  /** The cluster has all that the database of the retired id holds. */
  readonly isExpendable?: boolean | undefined
  /** The node asks for a new id, because a snapshot needs this much free space. It may still continue under this id. */
  readonly lackOfRoom?: { readonly neededBytes: number } | undefined
  /** The node has lacked room. The log may hold more than the tables, so under a new id it begins with a snapshot. */
  readonly beginsWithSnapshot?: boolean | undefined
  /** The new id is admitted, and a part of the database may have been moved aside. */
  readonly isMovingAside?: boolean | undefined
  /** The former id whose files are expendable (membership/former-files.ts). */
  readonly expendableId?: NodeId | undefined
  /** The id under which the node has asked to join again. */
  readonly successorId?: NodeId | undefined
  /** During `varve cluster recover`: the id of the new cluster. */
  readonly recoveringTo?: string | undefined
}

export class NodeMetadata {
  readonly #directory: string
  #state: MetadataState
  #writing: Promise<void> = Promise.resolve()

  private constructor(directory: string, state: MetadataState) {
    this.#directory = directory
    this.#state = state
  }

  /** Returns undefined if there is no file. Rejects with an explanation if it is damaged. */
  static async read(directory: string): Promise<NodeMetadata | undefined> {
    const path = join(directory, fileName)
    const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return undefined
      throw error
    })
    return text === undefined ? undefined : new NodeMetadata(directory, stateOf(text, path))
  }

  /** Reads the file, or creates it with a new id. */
  static async open(directory: string, mintId: () => NodeId): Promise<NodeMetadata> {
    const found = await NodeMetadata.read(directory)
    if (found !== undefined) return found
    const metadata = new NodeMetadata(directory, { memberId: mintId(), lastLeader: none })
    await mkdir(directory, { recursive: true })
    await metadata.#write()
    return metadata
  }

  get memberId(): NodeId {
    return this.#state.memberId
  }

  get bootstrap(): BootstrapRecord | undefined {
    return this.#state.bootstrap
  }

  /** The id of the last known leader, or 0. */
  get lastLeader(): NodeId {
    return this.#state.lastLeader
  }

  get state(): MetadataState {
    return this.#state
  }

  /** The first release does not record `hasRun`, but a node that has known a leader has run. */
  get hasRun(): boolean {
    return this.#state.hasRun === true || this.#state.lastLeader !== none
  }

  get clusterId(): string | undefined {
    const { known, bootstrap } = this.#state
    return known?.clusterId ?? (bootstrap?.isFormed === true ? bootstrap.plan.clusterId : undefined)
  }

  get clusterVersion(): number {
    return this.#state.known?.roster.version ?? this.#state.bootstrap?.plan.version ?? 1
  }

  save(changed: Partial<MetadataState>): Promise<void> {
    this.#state = { ...this.#state, ...changed }
    return this.#write()
  }

  saveBootstrap(bootstrap: BootstrapRecord): Promise<void> {
    return this.save({ bootstrap })
  }

  saveLastLeader(lastLeader: NodeId): Promise<void> {
    return lastLeader === this.#state.lastLeader ? this.#writing : this.save({ lastLeader })
  }

  /** Resolves once no write is in progress. */
  idle(): Promise<void> {
    return this.#writing
  }

  /** Resolves once the state is durable. Writes run one after the other. */
  #write(): Promise<void> {
    const written = this.#writing.then(() => this.#replace())
    this.#writing = written.catch(() => undefined)
    return written
  }

  #replace(): Promise<void> {
    const formatVersion = this.clusterVersion
    return replaceDataFile(this.#directory, fileName, `${JSON.stringify({ formatVersion, ...this.#state })}\n`)
  }
}

function stateOf(text: string, path: string): MetadataState {
  let value: Partial<MetadataState> & { readonly formatVersion?: unknown }
  try {
    value = JSON.parse(text) as typeof value
  } catch {
    throw new Error(`${path} is damaged: it is no JSON.`)
  }
  const { formatVersion, memberId, lastLeader = none, known, ...others } = value ?? {}
  if (
    !Number.isInteger(formatVersion) ||
    Number(formatVersion) < firstClusterVersion ||
    Number(formatVersion) > newestClusterVersion
  ) {
    throw new Error(
      `${path} is of version ${String(formatVersion)}, and this varve reads 1 to ${newestClusterVersion}.`
    )
  }
  if (!Number.isSafeInteger(memberId) || (memberId as number) < 1)
    throw new Error(`${path} is damaged: it has no memberId.`)
  const isValid = isMemberList(known?.roster) && Array.isArray(known.removed ?? [])
  return { ...others, memberId: memberId as number, lastLeader, known: isValid ? known : undefined }
}
