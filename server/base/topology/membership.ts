// The changes of a cluster's members that an operator can ask for. Only the leader makes them.

/** A change that is not made. The message says why, and what to do instead. */
export class ChangeRefused extends Error {}

export interface InvitationRequest {
  readonly name: string
  /** `successor`: the node takes the place of the member with this name. */
  readonly as: 'voter' | 'replica' | 'successor'
  /** The secret with which the node joins. Only its hash is stored. */
  readonly token: string
  readonly validMs: number
}

/** A join token that is neither used nor expired. */
export interface OpenInvitation extends Pick<InvitationRequest, 'name' | 'as'> {
  /** Milliseconds since 1970. */
  readonly expiresMs: number
}

/** The audit entry of `varve cluster recover`. */
export interface Recovery {
  readonly timeMs: number
  readonly user: string
  readonly formerClusterId: string
  readonly member: string
  /** The survivor knew that the entries up to this one were committed. */
  readonly commitIndex: number
  readonly lastIndex: number
}

/** Each call resolves once its entry is applied, and rejects with ChangeRefused or a StoreError. */
export interface MembershipControl {
  invite(request: InvitationRequest): Promise<void>
  /** Begins to remove a member, and withdraws the invitation for its name. */
  remove(name: string): Promise<void>
  /** Lets a replica vote once it has caught up. */
  promote(name: string): Promise<void>
  /** Raises the cluster version to that of this varve. `isForced`: members that are offline are not considered. */
  finalize(isForced: boolean): Promise<void>
}
