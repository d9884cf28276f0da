// The messages with which a member gets a part from the leader of a shard. A call has a time limit and shares its
// connection, so the member polls a part that takes long, and takes a long one in fragments.
//
//   query.begin  { id }, the request    ─▶  { state }, a fragment
//   query.next   { id }                 ─▶  the same
//   query.end    { id }
//
// An answer consists of *chunks* in the encoding of peer messages. Each has some rows, and the first also has all else.
import { fieldsOf } from '../../../../lib/internal/base.ts'
import { decodePeerMessage, encodePeerMessage } from '../../../base/peers/messages.ts'
import type { CommandRequest } from '../../../base/protocol/description.ts'
import type { ShardMessage } from '../../../base/topology/shards/calls.ts'
import type { Grant } from '../../../core/auth/access.ts'
import type { Ranked } from '../../../core/commands/base/command.ts'
import { isBytes, isDatabase, isListOf, isReply, isRequest, plain } from '../messages.ts'
import type { PartAnswer, PartOrder } from './parts.ts'

export const callNames = { begin: 'query.begin', next: 'query.next', end: 'query.end' } as const

/** `running` has no fragment. The others say what ends with theirs. */
type State = 'running' | 'fragment' | 'chunk' | 'answer'

export const running: ShardMessage = { fields: { state: 'running' satisfies State } }

export interface PartRequest extends PartOrder, CommandRequest {
  readonly user: string
  /** The user's keys at the member that has the client. */
  readonly keys: readonly Grant[]
}

const fragmentBytesMax = 64 * 2 ** 10
/** The approximate size of a value apart from its bytes. */
const valueBytes = 16
const unknownForm = 'A message of a query has an unknown form. Upgrade varve on all members.'

export const encodeRequest = (request: PartRequest): Buffer => encodePeerMessage('query', request)

export function decodeRequest(bytes: Uint8Array = new Uint8Array()): PartRequest {
  const body = decodePeerMessage(Buffer.from(bytes))?.body
  const { user, keys, version, database } = fieldsOf(body)
  const hasUser = typeof user === 'string' && isListOf(keys, (grant) => isBytes(fieldsOf(grant)['bytes']))
  if (isRequest(body) && hasUser && isDatabase(database) && (version === 2 || version === 3)) return body as PartRequest
  throw new Error(unknownForm)
}

function bytesOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return valueBytes + value.length
  let bytes = valueBytes
  if (typeof value === 'object' && value !== null) for (const inner of Object.values(value)) bytes += bytesOf(inner)
  return bytes
}

/** Encodes a chunk only when its first fragment is taken. */
export function* fragmentsOf({ reply, part, state }: PartAnswer): Generator<ShardMessage, undefined> {
  const rows = part?.rows ?? []
  let end = 0
  do {
    const start = end
    for (let bytes = 0; end < rows.length && bytes < 0.75 * fragmentBytesMax; end++) bytes += bytesOf(rows[end])
    const head = start === 0 ? { reply: plain(reply), state, part: part && { summary: part.summary } } : undefined
    let rest = encodePeerMessage('query', { head, rows: rows.slice(start, end) })
    for (; rest.length > fragmentBytesMax; rest = rest.subarray(fragmentBytesMax))
      yield { fields: { state: 'fragment' satisfies State }, bytes: rest.subarray(0, fragmentBytesMax) }
    yield { fields: { state: (end < rows.length ? 'chunk' : 'answer') satisfies State }, bytes: rest }
  } while (end < rows.length)
}

export const endsAnswer = ({ fields }: ShardMessage): boolean => fields['state'] === 'answer'

export class AnswerReader {
  readonly #fragments: Uint8Array[] = []
  readonly #rows: Ranked[] = []
  #head: unknown

  /** Returns the answer once it is complete. */
  add(message: ShardMessage): PartAnswer | undefined {
    const state = message.fields['state'] as State
    if (message.bytes !== undefined) this.#fragments.push(message.bytes)
    if (state === 'running' || state === 'fragment') return undefined
    const { head, rows } = fieldsOf(decodePeerMessage(Buffer.concat(this.#fragments.splice(0)))?.body)
    this.#head ??= head
    if (!Array.isArray(rows) || !isReply(fieldsOf(this.#head)['reply'])) throw new Error(unknownForm)
    for (const row of rows) this.#rows.push(row)
    const answer = this.#head as PartAnswer
    return endsAnswer(message) ? { ...answer, part: answer.part && { ...answer.part, rows: this.#rows } } : undefined
  }
}
