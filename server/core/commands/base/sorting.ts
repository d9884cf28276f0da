// The limit of the commands that sort all their elements in memory.
import { heldBytesMin } from '../../../base/protocol/request.ts'
import type { Keyspace } from './keyspace.ts'

/** The limit for the elements of one command, each with the overhead. While they are sorted, they take twice that. */
export const sortedBytesMax = ({ caller }: Keyspace): number => Math.max(heldBytesMin, caller.heldBytesMax / 2)
export const itemOverheadBytes = 128
