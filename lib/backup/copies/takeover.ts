// The option with which a restore or a checkpoint replaces its original as the writer of an archive.

import { flag } from '../../options/values.ts'

/** An option of `restore` and `checkpoint`. */
export interface TakeoverOption {
  /**
   * The copy replaces its original: when it is opened with the archive of that database, it takes the archive over, and
   * the original gets a conflict. Without this option, the copy gets the conflict. Default false.
   */
  readonly takeOverArchive?: boolean | undefined
}

/** @internal */
export function checkTakeover({ takeOverArchive }: TakeoverOption): void {
  flag('takeOverArchive', takeOverArchive, false)
}
