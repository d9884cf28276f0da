import type { Feature } from '../../../lib/internal/base.ts'

/** The refusal of a feature that the cluster has not turned on. `subject` ends with its verb, as in "eviction needs". */
export const needsClusterVersion = (subject: string, { clusterVersion }: Feature): string =>
  `${subject} cluster version ${clusterVersion}: upgrade all members, then run \`varve cluster upgrade finalize\``
