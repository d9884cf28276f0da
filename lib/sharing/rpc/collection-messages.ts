// The write of a collection as a request to the owner. Each of its items is a put of the batch, and each key a delete.
import { noBytes } from '../../base/empty.ts'
import { textOf } from '../../base/key-text.ts'
import { atOnce, type Pausing } from '../../base/source.ts'
import { runSteps } from '../../base/steps.ts'
import type { Batch } from '../../bytes/batch.ts'
import { operationsOf } from '../../bytes/batch-reader.ts'
import { msgpackCounterCodec } from '../../bytes/encodings.ts'
import type { CollectionRequest, Item } from '../../collections/api/backend.ts'
import type { Turn } from '../../engine/read/turn.ts'

type Described = Pick<CollectionRequest, 'name' | 'type' | 'flags'>

/** A codec cannot be sent, so the name stands for that of MessagePack. */
export type SentRequest = Described | (Omit<Described, 'name'> & { readonly name: 'incrementMsgpack' })

/** REQUIRES: the request has no custom codec. */
export const sentRequest = ({ name, type, flags }: Described): SentRequest =>
  flags.codec === undefined ? { name, type, flags } : { name: 'incrementMsgpack', type, flags: {} }

export const receivedRequest = (sent: SentRequest): Described =>
  sent.name === 'incrementMsgpack' ? { ...sent, name: 'increment', flags: { codec: msgpackCounterCodec() } } : sent

export interface Operands extends Pick<CollectionRequest, 'keys' | 'items'> {
  readonly space: number
}

// The batch is only the encoding of the message, and is never applied to a database. An item belongs to no space, so
// the space id of its put is used as a type tag: the value is either the item's bytes, or a number as text. Only the
// deletes, which carry the keys, have a real space id.
const ofBytes = 0
const ofNumber = 1

/** JSON has neither infinities nor -0. */
const textOfNumber = (number: number): string => (Object.is(number, -0) ? '-0' : String(number))

export function addItem(batch: Batch, item: Item): void {
  if (typeof item === 'number') batch.put(ofNumber, noBytes, textOfNumber(item))
  else batch.put(ofBytes, noBytes, item)
}

export function addKeys(batch: Batch, space: number, keys: readonly Buffer[]): void {
  for (const key of keys) batch.del(space, key)
}

/** Yields after each item. The bytes are views of the payload. */
function* operandsOf(payload: Uint8Array): Pausing<Operands> {
  const keys: Buffer[] = []
  const items: Item[] = []
  let space = 0
  for (const operation of operationsOf(payload, true)) {
    if (operation.type === 'put') {
      const bytes = operation.value as Buffer
      items.push(operation.space === ofNumber ? Number(textOf(bytes)) : bytes)
      yield
    } else if (operation.type === 'del') {
      keys.push(operation.key as Buffer)
      space = operation.space
    }
  }
  return { space, keys: keys as [Buffer], items }
}

export const operandsInSlices = (payload: Uint8Array, turn: Turn): Promise<Operands> =>
  runSteps(operandsOf(payload), () => turn.spend(1))

export const operandsAtOnce = (payload: Uint8Array): Operands => atOnce(operandsOf(payload))

/** As latin1 text, a byte could take seven characters of the message. */
const base64Of = ({ buffer, byteOffset, length }: Uint8Array): string =>
  Buffer.from(buffer, byteOffset, length).toString('base64')

const sent = (answer: unknown): unknown => {
  if (Array.isArray(answer)) return answer.map(sent)
  if (typeof answer === 'string') return `s${answer}`
  if (answer instanceof Uint8Array) return `b${base64Of(answer)}`
  return typeof answer === 'number' ? `n${textOfNumber(answer)}` : (answer ?? null)
}

const received = (answer: unknown): unknown => {
  if (Array.isArray(answer)) return answer.map(received)
  if (typeof answer !== 'string') return answer ?? undefined
  if (answer[0] === 's') return answer.slice(1)
  return answer[0] === 'b' ? Buffer.from(answer.slice(1), 'base64') : Number(answer.slice(1))
}

export const sentAnswer = (answer: unknown): string => JSON.stringify(sent(answer))

export const receivedAnswer = (text: string): unknown => received(JSON.parse(text))
