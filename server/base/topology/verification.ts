// Verification: compares the data of all members at one index of the log, for `varve cluster verify`.

export interface MemberDigest {
  readonly name: string
  readonly state: 'running' | 'done' | 'damaged' | 'failed'
  /** The entries that the member has read so far. */
  readonly entries: number
  /** The index of the log at which it reads. */
  readonly index?: number
  readonly digest?: string
  /** Why there is no digest. */
  readonly error?: string
}

export interface Verification {
  /** On the leader: makes all members compute their digests, and ends an earlier verification. Resolves with its id. */
  start(): Promise<string>
  /** The members give up a verification for which this is not called any more. */
  state(id: string): Promise<readonly MemberDigest[]>
}
