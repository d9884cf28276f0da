// Finds the spaces into which a message of another process puts values or hashes.

import { operationsOf } from '../../bytes/batch-reader.ts'
import { knownTypeOf } from '../../collections/structures/head.ts'
import type { Turn } from '../../engine/read/turn.ts'
import type { Spaces } from '../../engine/write/spaces/spaces.ts'
import { operandsInSlices, receivedRequest } from './collection-messages.ts'
import type { Requests } from './messages.ts'

/** The ids that the spaces have in the owner. */
export interface PutTargets {
  readonly values: Set<number>
  readonly hashes: Set<number>
}

const withPuts: readonly string[] = ['singles', 'write', 'commit', 'writeIf', 'increment']

export async function putTargetsOf(
  { spaces, turn }: { readonly spaces: Spaces; readonly turn: Turn },
  { calls, names }: Requests,
  bytes: Buffer
): Promise<PutTargets> {
  const targets: PutTargets = { values: new Set(), hashes: new Set() }
  const idOf = (sent: number): number => (sent in names ? spaces.of(names[sent]).id : sent)
  let start = 0
  for (const [call, , end] of calls) {
    const payload = bytes.subarray(start, end)
    start = end
    if (call.type === 'collection') {
      const { name, type } = receivedRequest(call.request)
      if (type === 'hash' && (name === 'add' || name === 'increment'))
        targets.hashes.add(idOf((await operandsInSlices(payload, turn)).space))
    }
    for (const operation of withPuts.includes(call.type) ? operationsOf(payload, true) : []) {
      if (call.type === 'increment' || (operation.type === 'put' && !operation.isTyped))
        targets.values.add(idOf(operation.space))
      else if (operation.type === 'put' && knownTypeOf(operation.value as Uint8Array) === 'hash')
        targets.hashes.add(idOf(operation.space))
      // Its second operation only carries the expected value.
      if (call.type === 'writeIf') break
      const pause = turn.spend(1)
      if (pause !== undefined) await pause
    }
  }
  return targets
}
