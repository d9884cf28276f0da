// RequestId: the place of a write in its client session. SessionStep decides by it whether the write is executed.

import type { Workspace } from '../../../../lib/internal/workspace.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { spells } from '../../../base/protocol/request.ts'
import { sessionWindow } from '../../../base/protocol/sessions.ts'
import { View } from '../../store/decisions.ts'
import { type DecisionView, systemDatabase } from '../../store/store.ts'
import { bucketCount, keyOfBucket, ownerOf, SessionRecord } from './record.ts'

export interface RequestId {
  /** `<bucket>-<random>` */
  readonly sessionId: string
  readonly number: number
  /** The lowest number whose reply the client lacks. */
  readonly floor: number
  readonly user: string
  readonly version: 2 | 3
  /** Set in the session of a member (member-session.ts). */
  readonly step?: (workspace: Workspace) => Step
}

/** The writes of one session within one decision. */
export interface Step {
  /** The reply to a write that must not be executed. Undefined: execute it, and call `executed`. */
  check(requestId: RequestId): Reply | undefined
  executed(requestId: RequestId, reply: Reply): Reply
  save(): void
}

export const stepOf = (workspace: Workspace, requestId: RequestId): Step =>
  requestId.step?.(workspace) ?? new SessionStep(workspace, requestId)

export const noSession = errorReply('the session has ended: open another with VARVE.SESSION OPEN', 'NOSESSION')
export const invalidId = errorReply('this is not an id that VARVE.SESSION OPEN returns')
const tooEarly = errorReply('an earlier write of the session is missing: send it first', 'OUTOFORDER')
const tooLate = errorReply('this number is below the floor of the session')

/** The list distinguishes an error of the write, which is final, from an error of one attempt to send it. */
export const envelope = (reply: Reply): Reply => ({ kind: 'array', items: [reply], isEnvelope: true })

/** The writes of a pipeline all have the same id, so it is checked once. */
let lastId = '0-0000000000000000'

export function idOf(bytes: Buffer): string | undefined {
  if (spells(bytes, lastId)) return lastId
  const id = bytes.toString('latin1', 0, 32)
  if (!/^\d{1,5}-[0-9a-f]{16}$/.test(id) || Number.parseInt(id, 10) >= bucketCount) return undefined
  lastId = id
  return id
}

export const keyOfId = (id: string): Buffer => keyOfBucket(Number.parseInt(id, 10))

/** A record stores numbers in 48 bits. */
const digitsMax = 14

function numberOf(bytes: Buffer): number {
  if (bytes.length > digitsMax) return Number.NaN
  let number = 0
  for (let i = 0; i < bytes.length; i++) {
    const digit = (bytes[i] as number) - 0x30
    if (digit < 0 || digit > 9) return Number.NaN
    number = number * 10 + digit
  }
  return number > 0 ? number : Number.NaN
}

/** Parses the first three arguments of VARVE.ONCE. */
export function parseRequestId(
  args: Arguments,
  { user, version }: Pick<RequestId, 'user' | 'version'>
): RequestId | Reply {
  const id = idOf(argument(args, 0))
  if (id === undefined) return invalidId
  const number = numberOf(argument(args, 1))
  const floor = numberOf(argument(args, 2))
  if (number >= floor && number < floor + sessionWindow) return { sessionId: id, number, floor, user, version }
  return errorReply(`number and floor count from 1, and number is from floor to floor + ${sessionWindow - 1}`)
}

export class SessionStep implements Step {
  readonly #system: DecisionView
  readonly #key: Buffer
  readonly #record: SessionRecord | undefined

  constructor(workspace: Workspace, { sessionId: id, user }: Pick<RequestId, 'sessionId' | 'user'>) {
    this.#system = new View(workspace, systemDatabase)
    this.#key = keyOfId(id)
    const record = SessionRecord.read(this.#system, this.#key)
    this.#record = record?.owner.equals(ownerOf(id, user)) === true ? record : undefined
  }

  check({ number, floor }: RequestId): Reply | undefined {
    const record = this.#record
    if (record === undefined) return noSession
    record.raiseFloor(floor)
    if (number < record.floor) return tooLate
    if (number <= record.last) return envelope(record.replyTo(number))
    return number > Math.max(record.last + 1, record.floor) ? tooEarly : undefined
  }

  executed({ number, version }: RequestId, reply: Reply): Reply {
    this.#record?.executed(number, reply, version)
    return envelope(reply)
  }

  /** Also a repeated request writes, so that its reply waits until the first one is durable. */
  save(): void {
    this.#record?.write(this.#system, this.#key)
  }

  remove(): void {
    if (this.#record !== undefined) this.#system.del(this.#key)
  }
}
