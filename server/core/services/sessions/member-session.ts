// The session under which a member sends the waits of its clients to the leader. It lasts as long as the process and is
// never opened. Waits end in any order, so each reply is an entry of the system space, written in the batch of its pop:
//
//   client:wait:<incarnation>:<number>   version u8 (1) · storedMs u48 LE · RESP
//
// A wait that has taken nothing has no entry, so waiting writes nothing. An entry is deleted when the member reports that
// it has the reply. Those whose report never comes are deleted after `keptMs`.

import { keyAfter, putFlags } from '../../../../lib/internal/base.ts'
import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { isNil, type Reply, sizeOf } from '../../../base/protocol/reply.ts'
import { encodeResp } from '../../../base/protocol/resp-encoder.ts'
import { type Decision, type Key, type Store, StoreError, systemDatabase } from '../../store/store.ts'
import { idleMsMax } from './record.ts'
import { envelope, type RequestId, type Step } from './request-id.ts'

const formatVersion = 1
const headBytes = 7
const prefix = 'client:wait:'
const allKeys = { gte: Buffer.from(prefix), lt: Buffer.from('client:wait;') }
const pageLimits = { entriesMax: 256, bytesMax: 2 ** 20 }

/** A member asks for the outcome of a wait for `idleMsMax` at most. */
const keptMs = 2 * idleMsMax

const keyOf = (incarnation: string, number: number): Buffer =>
  Buffer.from(`${prefix}${incarnation}:${number}`, 'latin1')

/** One time that a member has sent a wait. */
export interface Attempt {
  /** The reply in place of any further execution; undefined while the wait may take an element. */
  refusal(workspace: Workspace): Reply | undefined
  /** The longest reply that can reach the member. */
  readonly replyBytesMax: number
}

export function memberRequestId(
  incarnation: string,
  number: number,
  { user, version }: Sender,
  attempt: Attempt
): RequestId {
  return {
    sessionId: incarnation,
    number,
    floor: number,
    user,
    version,
    // The key is made for each step, because it would keep Node's pool of buffers in memory during the wait.
    step: (workspace) => new MemberStep(workspace, keyOf(incarnation, number), attempt)
  }
}

type Sender = Pick<RequestId, 'user' | 'version'>

class MemberStep implements Step {
  readonly #workspace: Workspace
  readonly #key: Buffer
  readonly #attempt: Attempt

  constructor(workspace: Workspace, key: Buffer, attempt: Attempt) {
    this.#workspace = workspace
    this.#key = key
    this.#attempt = attempt
  }

  check(): Reply | undefined {
    const stored = this.#workspace.get(systemDatabase, this.#key)?.value
    const reply = stored === undefined ? this.#attempt.refusal(this.#workspace) : encoded(stored.subarray(headBytes))
    return reply && envelope(reply)
  }

  executed({ version }: RequestId, reply: Reply): Reply {
    if (reply.kind === 'error' || isNil(reply)) return envelope(reply)
    const { replyBytesMax } = this.#attempt
    if (sizeOf([reply]) > replyBytesMax)
      throw new StoreError(
        'TOO_LARGE',
        `the reply is longer than ${replyBytesMax} bytes; send the request to the leader`
      )
    const head = Buffer.alloc(headBytes, formatVersion)
    head.writeUIntLE(Math.floor(this.#workspace.nowMs), 1, 6)
    const bytes = encodeResp([reply], version)
    // A full disk must not refuse the pops that would free it.
    this.#workspace.put(systemDatabase, this.#key, Buffer.concat([head, bytes]), undefined, putFlags.shrinking)
    return envelope(encoded(bytes))
  }

  save(): void {}
}

const encoded = (bytes: Buffer): Reply => ({ kind: 'encoded', bytes, count: 1 })

function deletion(keysAt: (nowMs: number) => readonly Key[], count: number): Decision<void> {
  const decide: Decision<void>['decide'] = (view) => {
    for (const key of keysAt(view.nowMs)) view.del(key)
  }
  return { keys: [], database: systemDatabase, count, decide }
}

export function deleteReplies(store: Store, incarnation: string, numbers: readonly number[]): Promise<void> {
  return store.decide(deletion(() => numbers.map((number) => keyOf(incarnation, number)), numbers.length))
}

/** Whether a member may still have to learn of a pop, or to put its elements back. */
export async function hasReplies(store: Store): Promise<boolean> {
  const pinned = store.pin(systemDatabase)
  const page = pinned.page({ ...allKeys, values: false }, { ...pageLimits, entriesMax: 1 })
  return (await page.finally(() => pinned.close())).length > 0
}

export async function deleteOldReplies(store: Store): Promise<void> {
  // A pin needs a read barrier, which a cluster without blocking pops is spared.
  if (!(await store.databases.hasSystemKey(allKeys))) return
  const pinned = store.pin(systemDatabase)
  try {
    for (let gte: Uint8Array = allKeys.gte; ;) {
      const entries = await pinned.page({ ...allKeys, gte }, pageLimits)
      const last = entries.at(-1)
      if (last === undefined) return
      const oldAt = (nowMs: number) => entries.filter(([, value]) => nowMs - value.readUIntLE(1, 6) >= keptMs)
      await store.decide(deletion((nowMs) => oldAt(nowMs).map(([key]) => key), entries.length))
      gte = keyAfter(last[0])
    }
  } finally {
    await pinned.close()
  }
}
