// The errors for what a cluster offers only after its upgrade is finalized.
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'

/** `subject` ends with its verb, as in "eviction needs". */
export const needsClusterVersion = (subject: string, version: number): Reply =>
  errorReply(`${subject} cluster version ${version}: upgrade all members, then run \`varve cluster upgrade finalize\``)

export const noJsonCommands: Reply = needsClusterVersion('the JSON commands need', 5)
export const noIndexes: Reply = needsClusterVersion('indexes need', 5)
