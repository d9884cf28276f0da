// Verifier: computes the digests of all members at one index, while writes go on.
//
// The leader tells all members the id of the run, and then commits a marker: the deletion of a system record that has
// this id as its key. Each member takes a snapshot of its database right after it has applied the marker.
import type { Member } from '../../../../lib/member/member.ts'
import type { PeerCalls } from '../../../peers/calls.ts'
import type { MemberDigest, Verification } from '../../../topology/verification.ts'
import type { NodeId } from '../../raft/types.ts'
import { type DigestProgress, digestOf, verifyTables } from './digest.ts'

export interface VerifierContext {
  readonly member: Member
  readonly calls: PeerCalls
  readonly members: () => readonly { readonly id: NodeId; readonly name: string }[]
  readonly isOutdated: (id: NodeId) => boolean
  readonly nowMs: () => number
  readonly newId: () => string
  readonly commitMarker: (key: string) => Promise<void>
  /** Calls back while the marker is the last applied entry. Replaces the previous call. */
  readonly atMarker: (key: string, call: () => void) => void
}

interface Run extends DigestProgress {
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
  #run: Run | undefined

  constructor(context: VerifierContext) {
    this.#context = context
    context.calls.handle('digest.expect', ({ run }) => this.#expect(String(run)))
    context.calls.handle('digest.state', ({ run }) => this.#stateOf(String(run)))
  }

  async start(): Promise<string> {
    const { members, newId, commitMarker } = this.#context
    const run = newId()
    await Promise.allSettled(members().map(({ id }) => this.#call(id, 'digest.expect', run)))
    await commitMarker(run)
    return run
  }

  state(run: string): Promise<readonly MemberDigest[]> {
    const stateOf = ({ id, name }: { id: NodeId; name: string }): Promise<MemberDigest> =>
      this.#call(id, 'digest.state', run).then(
        (fields) => ({ name, ...fields }) as MemberDigest,
        (error: Error) => ({ name, state: 'failed', entries: 0, error: error.message })
      )
    return Promise.all(this.#context.members().map(stateOf))
  }

  close(): void {
    this.#run = undefined
  }

  async #call(id: NodeId, name: string, run: string): Promise<object> {
    if (this.#context.isOutdated(id)) throw new Error('Its version of varve cannot compute a digest. Upgrade it.')
    return this.#context.calls.call(id, name, { run })
  }

  #expect(id: string): object {
    const { nowMs, atMarker } = this.#context
    const check = (): void => {
      if (this.#run !== run || nowMs() - run.polledMs > waitMsMax) throw new Error('The verification was abandoned.')
    }
    const run: Run = { id, sinceMs: nowMs(), polledMs: nowMs(), entries: 0, check }
    this.#run = run
    atMarker(id, () => {
      this.#compute(run).catch(({ code, message }: NodeJS.ErrnoException) => {
        run.outcome = { state: code === 'VARVE_CORRUPTION' ? 'damaged' : 'failed', error: message }
      })
    })
    return {}
  }

  async #compute(run: Run): Promise<void> {
    const { member } = this.#context
    if (member.damage !== undefined) throw member.damage
    run.index = member.applied.index
    const snapshot = member.database.snapshot()
    const digest = await digestOf(member, snapshot, run).finally(() => snapshot.close())
    await verifyTables(member, run)
    run.outcome = { state: 'done', digest }
  }

  #stateOf(id: string): object {
    const { member, nowMs } = this.#context
    const run = this.#run
    if (run?.id !== id) throw new Error('It has missed the start of this verification, or another one has begun.')
    run.polledMs = nowMs()
    const { entries, index, outcome } = run
    if (index === undefined && outcome === undefined) {
      if (member.damage !== undefined) return { state: 'damaged', entries, error: member.damage.message }
      if (run.polledMs - run.sinceMs > waitMsMax) throw new Error('It lags behind. Try again when it has caught up.')
    }
    return { state: 'running', entries, index, ...outcome }
  }
}
