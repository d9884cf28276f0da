// The state of a member that needs a snapshot and has no room for it. It stores no writes meanwhile.

/**
 * - `too-small`: the snapshot would not fit without the old tables either. The operator has to add space, or delete data.
 * - `blocked`: it would fit, but the other members cannot admit this one under a new id at present.
 * - `returning`: the member is about to return under a new id, and to delete its old tables.
 */
export const shortageStates = ['too-small', 'blocked', 'returning'] as const

export interface Shortage {
  readonly state: (typeof shortageStates)[number]
  readonly snapshotBytes: number
  /** With this much more free space, the member gets out of this state. */
  readonly missingBytes: number
  /** The old tables whose deletion would free nothing, because a checkpoint or a backup has hard links to them. */
  readonly linkedBytes: number
}
