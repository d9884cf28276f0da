// Executes the operations of simulated clients on a Store, as the server would: puts and gets, INCR, SET NX and CAS as
// decisions, and system records.
//
// Every change also writes a receipt in the same batch, under its own key, with the call and its reply. The receipt of
// an acknowledged change must never be lost, and all receipts in the order of their sequences must be a valid history.
import type { Decision, Store, StoreOperation } from '../../core/store/store.ts'
import type { Command } from '../machine.ts'
import { type Call, type Cell, execute, type Reply } from '../models.ts'

/** This key is stored as a system record, not as an entry. */
const recordKey = 'register 3'

const isRecord = ({ key }: Command): boolean => key === recordKey

export const receiptOf = ({ client, serial }: Command): string => `receipt ${client} ${serial}`

export const isReceipt = (key: string): boolean => key.startsWith('receipt ')

export interface Receipt {
  readonly key: string
  readonly call: Call
  readonly reply: Reply
}

export const receiptIn = (value: string): Receipt => JSON.parse(value) as Receipt

/**
 * Number of operations in one turn from which on the store proposes them at once, even if earlier proposals are pending
 * (store/queue.ts).
 */
const bulkCount = 1_000
const bulk: readonly StoreOperation[] = new Array(bulkCount).fill({ type: 'del', key: Buffer.from('bulk') })
const nothing: Decision<void> = { keys: [], decide: () => undefined }
const failingEvery = 5
const failure = new Error('The decision fails after its write.')

const failing = (key: Buffer): Decision<void> => ({
  keys: [],
  decide: (view) => {
    view.put(key, decimal(-1))
    throw failure
  }
})

function receipt(command: Command, reply: Reply, { paddingBytesMax }: Shape): { key: Buffer; value: Buffer } {
  const { key, call, serial } = command
  const text = JSON.stringify({ key, call, reply } satisfies Receipt)
  // Trailing spaces are valid JSON.
  const padded = text.padEnd(1 + ((serial * 7919) % paddingBytesMax))
  return { key: Buffer.from(receiptOf(command)), value: Buffer.from(padded) }
}

const decimal = (value: number): Buffer => Buffer.from(String(value))
const cellOf = (bytes: Uint8Array | undefined): Cell => (bytes === undefined ? null : Number(Buffer.from(bytes)))

export interface Shape {
  readonly paddingBytesMax: number
  readonly bulkEvery: number
}

export const fillBatch = (store: Store): void =>
  void store.decide({ ...nothing, count: bulkCount }).catch(() => undefined)

export function perform(store: Store, command: Command, shape: Shape): Promise<Reply> {
  if (isRecord(command)) return performOnRecord(store, command)
  const { call, serial } = command
  const isBulk = serial % shape.bulkEvery === 0
  const key = Buffer.from(command.key)
  if (call.kind === 'get') return store.getMany([key]).then(([value]) => ({ value: cellOf(value) }))
  if (call.kind === 'put') {
    const reply = { value: null }
    const operations: StoreOperation[] = [
      { type: 'put', key, value: decimal(call.value) },
      { type: 'put', ...receipt(command, reply, shape) }
    ]
    return store.write(isBulk ? [...bulk, ...operations] : operations).then(() => reply)
  }
  if (serial % failingEvery === 0) store.decide(failing(key)).catch(() => undefined)
  const decided = store.decide({
    keys: [key],
    decide: (view) => {
      const before = cellOf(view.get(key)?.value)
      const { state, reply } = execute(before, call)
      if (state === before || state === null) return reply
      view.put(key, decimal(state))
      const left = receipt(command, reply, shape)
      view.put(left.key, left.value)
      return reply
    }
  })
  // Sends many decisions in the same turn, as a pipelining client would.
  if (isBulk) for (let i = 1; i < bulkCount; i++) store.decide(nothing).catch(() => undefined)
  return decided
}

async function performOnRecord({ records }: Store, { key, call }: Command): Promise<Reply> {
  if (call.kind === 'put') {
    await records.put(key, call.value)
    return { value: null }
  }
  const found = (await records.list(key)).find(([name]) => name === key)
  return { value: (found?.[1] as number | undefined) ?? null }
}

export function leavesReceipt(command: Command, { value }: Reply): boolean {
  const { kind } = command.call
  return !isRecord(command) && kind !== 'get' && (kind !== 'swap' || value === 1)
}
