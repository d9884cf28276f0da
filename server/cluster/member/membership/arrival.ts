// Finds out from its directory how a node starts: as the member that it was, as a new node, or under a new id because it
// has lost data. The files of a former member stay in place until the cluster has admitted the new id.
import { mkdir, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type DirectoryOwner, isDatabaseFile, type MemberOptions, ownerOf } from '../../../../lib/internal/member.ts'
import { syncDirectory } from '../../../base/files/sync-directory.ts'
import { type NodeId, none } from '../../raft/types.ts'
import { NodeMetadata } from '../node-metadata.ts'
import { isDamage } from '../table-repair.ts'
import { removeAcknowledgements } from './acknowledgement-file.ts'

export interface Arrival {
  readonly metadata: NodeMetadata
  readonly id: NodeId
  /** Empty unless the node is a member. */
  readonly clusterId: string
  readonly holdsData: boolean
  /** Why the node cannot continue under its former id. */
  readonly loss?: string
}

export async function arrivalAt(directory: string, mintId: () => NodeId, options: MemberOptions): Promise<Arrival> {
  let owner: DirectoryOwner | undefined
  let damage: Error | undefined
  try {
    owner = await ownerOf(directory, undefined, options)
  } catch (error) {
    if (!isDamage(error) || (await NodeMetadata.read(directory))?.hasRun !== true) throw error
    damage = error as Error
  }
  const metadata = await NodeMetadata.open(directory, mintId)
  const { retired, recoveringTo, successorId } = metadata.state
  if (recoveringTo !== undefined) {
    throw new Error(`The recovery of ${directory} was interrupted. Run "varve cluster recover ${directory}" again.`)
  }
  const isGone = owner?.member === undefined && metadata.hasRun
  const loss =
    retired ?? damage?.message ?? (isGone ? `The member's database is missing from ${directory}.` : undefined)
  if (loss === undefined) {
    const { memberId = metadata.memberId, clusterId = '' } = owner?.member ?? {}
    return { metadata, id: memberId, clusterId, holdsData: owner?.holdsData === true }
  }
  const id = successorId ?? mintId()
  await metadata.save({ successorId: id })
  return { metadata, id, clusterId: '', holdsData: false, loss }
}

/**
 * Moves the database of the former member to `former/<its id>`, and removes that of an earlier one. Returns the path.
 * If this is interrupted, the next start repeats it.
 */
export async function setAside(directory: string, { metadata, id, loss }: Arrival): Promise<string> {
  await metadata.save({ retired: loss })
  const [parent, name] = [join(directory, 'former'), String(metadata.memberId)]
  const aside = join(parent, name)
  await mkdir(aside, { recursive: true })
  for (const earlier of await readdir(parent)) {
    if (earlier !== name && /^\d+$/.test(earlier)) await rm(join(parent, earlier), { recursive: true })
  }
  for (const file of (await readdir(directory)).filter(isDatabaseFile))
    await rename(join(directory, file), join(aside, file))
  // They may come from a copy of the cluster.
  await removeAcknowledgements(directory)
  for (const changed of [aside, parent, directory]) await syncDirectory(changed)
  const forgotten = { successorId: undefined, retired: undefined, bootstrap: undefined, hasRun: undefined }
  await metadata.save({ ...forgotten, memberId: id, lastLeader: none })
  return aside
}
