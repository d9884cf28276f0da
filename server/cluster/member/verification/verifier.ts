// Verifier: computes the digests of all members at one index, while writes go on.
//
// The leader tells all members the id of the verification, and then commits a marker: the deletion of a system record
// that has this id as its key. Each member takes a snapshot of its database right after it has applied the marker.
import type { Member } from '../../../../lib/internal/member.ts'
import type { PeerCalls } from '../../../base/peers/calls.ts'
import type { MemberDigest, Verification } from '../../../base/topology/verification.ts'
import type { NodeId } from '../../raft/types.ts'
import { type DigestProgress, digestOf } from './digest.ts'

export interface VerifierContext {
  readonly member: Member
  readonly calls: PeerCalls
  readonly members: () => readonly { readonly id: NodeId; readonly name: string }[]
  readonly nowMs: () => number
  readonly newId: () => string
  readonly commitMarker: (key: string) => Promise<void>
  /** Calls back while the marker is the last applied entry. Replaces the previous call. */
  readonly atMarker: (key: string, call: () => void) => void
}

interface Computation extends DigestProgress {
  readonly id: string
  readonly sinceMs: number
  polledMs: number
  index?: number
  outcome?: Pick<MemberDigest, 'state' | 'digest' | 'error'>
}

/** How long a member waits for the marker, and goes on without being asked for its state. */
const waitMsMax = 30_000

export class Verifier implements Verification {
  readonly #context: VerifierContext
  #computation: Computation | undefined

  constructor(context: VerifierContext) {
    this.#context = context
    context.calls.handle('digest.expect', ({ run: verificationId }) => this.#expect(String(verificationId)))
    context.calls.handle('digest.state', ({ run: verificationId }) => this.#stateOf(String(verificationId)))
  }

  async start(): Promise<string> {
    const { members, newId, commitMarker } = this.#context
    const verificationId = newId()
    await Promise.allSettled(members().map(({ id }) => this.#call(id, 'digest.expect', verificationId)))
    await commitMarker(verificationId)
    return verificationId
  }

  state(verificationId: string): Promise<readonly MemberDigest[]> {
    const stateOf = ({ id, name }: { id: NodeId; name: string }): Promise<MemberDigest> =>
      this.#call(id, 'digest.state', verificationId).then(
        (fields) => ({ name, ...fields }) as MemberDigest,
        (error: Error) => ({ name, state: 'failed', entries: 0, error: error.message })
      )
    return Promise.all(this.#context.members().map(stateOf))
  }

  close(): void {
    this.#computation = undefined
  }

  async #call(id: NodeId, name: string, verificationId: string): Promise<object> {
    return this.#context.calls.call(id, name, { run: verificationId })
  }

  #expect(id: string): object {
    const { nowMs, atMarker } = this.#context
    const check = (): void => {
      if (this.#computation !== computation || nowMs() - computation.polledMs > waitMsMax)
        throw new Error('The verification was abandoned.')
    }
    const computation: Computation = { id, sinceMs: nowMs(), polledMs: nowMs(), entries: 0, check }
    this.#computation = computation
    atMarker(id, () => {
      this.#compute(computation).catch(({ code, message }: NodeJS.ErrnoException) => {
        computation.outcome = {
          state: code === 'VARVE_CORRUPTION' || this.#context.member.isUnreadable ? 'damaged' : 'failed',
          error: message
        }
      })
    })
    return {}
  }

  async #compute(computation: Computation): Promise<void> {
    const { member } = this.#context
    if (member.damage !== undefined) throw member.damage
    computation.index = member.applied.index
    const snapshot = member.database.snapshot()
    const digest = await digestOf(member, snapshot, computation).finally(() => snapshot.close())
    computation.check()
    // Reads of entries miss damage in blocks that are cached or overwritten.
    for await (const _ of member.verifyTables()) computation.check()
    computation.outcome = { state: 'done', digest }
  }

  #stateOf(id: string): object {
    const { member, nowMs } = this.#context
    const computation = this.#computation
    if (computation?.id !== id)
      throw new Error('It has missed the start of this verification, or another one has begun.')
    computation.polledMs = nowMs()
    const { entries, index, outcome } = computation
    if (index === undefined && outcome === undefined) {
      if (member.damage !== undefined) return { state: 'damaged', entries, error: member.damage.message }
      if (computation.polledMs - computation.sinceMs > waitMsMax)
        throw new Error('It lags behind. Try again when it has caught up.')
    }
    return { state: 'running', entries, index, ...outcome }
  }
}
