// Which writes of a script or transaction go on above `maxmemory` and on a full disk.
//
// The first write decides. If it removes or moves data, all later ones pass the quota, and may use a part of the disk's
// reserve. So the workers of a job queue go on, while calls that add jobs are refused.
//
// Some scripts of BullMQ and Bull add no job, but begin with a put. No general rule tells them from scripts that add
// data, so this file lists those puts.

import { putFlags } from '../../../lib/internal/base.ts'
import type { Arguments, CommandDescription } from '../../base/protocol/description.ts'
import { addsData } from '../services/quota.ts'

const listMoves = new Set(['LMOVE', 'RPOPLPUSH', 'BLMOVE', 'BRPOPLPUSH'])
const cleanupEvents = ['cleaned', 'removed', 'paused']

function endsWith(word: Buffer | undefined, text: string): boolean {
  if (word === undefined || word.length < text.length) return false
  for (let i = 1; i <= text.length; i++) if (word[word.length - i] !== text.charCodeAt(text.length - i)) return false
  return true
}

const is = (word: Buffer | undefined, text: string): boolean => word?.length === text.length && endsWith(word, text)

export const removesOrMoves = (command: CommandDescription, args: Arguments): boolean =>
  command.flags.includes('write') && (!addsData(command, args) || listMoves.has(command.name))

/**
 * The few bytes that `pause`, `clean` and `remove` put. They count as deletes, so that these calls still work when the
 * workers have used up their part of the reserve.
 */
function isQueueCleanup(name: string, args: Arguments): boolean {
  switch (name) {
    case 'HSET':
      return args.length === 3 && endsWith(args[0], ':meta') && is(args[1], 'paused') && is(args[2], '1')
    case 'SET':
      return endsWith(args[0], ':meta-paused') && is(args[1], '1')
    case 'RENAME':
      return endsWith(args[0], ':wait') && endsWith(args[1], ':paused')
    case 'LSET':
      return is(args[2], '')
    case 'XADD': {
      const at = is(args[1], 'MAXLEN') ? 5 : 2
      return (
        endsWith(args[0], ':events') && is(args[at], 'event') && cleanupEvents.some((event) => is(args[at + 1], event))
      )
    }
    default:
      return false
  }
}

/** A worker renews its lock, looks for stalled jobs, or reports on its job. */
function isWorkerUpdate(name: string, args: Arguments): boolean {
  const key = args[0]
  if (name === 'SET')
    return args.length === 4 && is(args[2], 'PX') && (endsWith(key, ':lock') || endsWith(key, ':stalled-check'))
  if (name === 'HSET') return args.length === 3 && is(args[1], 'progress')
  return name === 'RPUSH' && args.length === 2 && endsWith(key, ':logs')
}

/** Whether a script with this first write goes on. */
export const letsScriptGoOn = (command: CommandDescription, args: Arguments): boolean =>
  removesOrMoves(command, args) || isQueueCleanup(command.name, args) || isWorkerUpdate(command.name, args)

/** The flags for the puts of a command that writes, in a script or transaction that goes on. */
export const reserveFlagsOf = ({ name }: CommandDescription, args: Arguments): number =>
  isQueueCleanup(name, args) ? putFlags.shrinking : putFlags.shrinking | putFlags.fromReserve
