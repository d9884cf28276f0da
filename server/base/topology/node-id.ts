// The node id that Redis Cluster clients expect: 40 hexadecimal digits, derived from the member's id.
import { createHash } from 'node:crypto'

export const nodeIdOf = (memberId: string): string => createHash('sha1').update(memberId).digest('hex')
