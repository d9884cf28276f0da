// Explains to operators why a database refuses puts.

import { isIoError, isOutOfDescriptors } from '../../../lib/internal/store.ts'

export function stopReason(refusal: Error | undefined): string {
  if (!isIoError(refusal)) return 'the disk is full: puts are refused until there is space'
  return isOutOfDescriptors(refusal)
    ? 'the process has no file descriptor left: writes are refused until some are free; raise the limit with ulimit -n'
    : 'flushes or compactions keep failing: writes are refused until the disk works again; see the log'
}
