// Prepares the process of `varve serve` for a member of a cluster.
import type { ServerConfig } from '../../config/config.ts'
import { exit, exitCodes } from '../support/exit.ts'
import { setV8Flag } from '../support/v8-flags.ts'

/**
 * V8 compiles a function at its first call. A follower would compile the whole path of a write when it first leads, while
 * all clients wait for it, as in every rolling restart. These modules are therefore compiled as they are loaded.
 */
export async function prepareMember({ server }: ServerConfig): Promise<void> {
  if (!server.hasTcp) {
    throw exit(
      exitCodes.usage,
      'A member of a cluster needs its TCP port, to which other members send clients. Leave out --no-tcp or server.tcp.'
    )
  }
  setV8Flag('--no-lazy')
  try {
    await import('../../server.ts')
    await import('../../cluster/member/node.ts')
  } finally {
    setV8Flag('--lazy')
  }
}

/**
 * V8 lets a small heap grow by only 8 MB between full collections, and counts buffers against that. The buffers of a move
 * would cause five of them a second, each of which delays requests.
 * Call it after the start, because V8 rejects cached code once a flag has changed.
 */
export function prepareForMoves({ shards }: ServerConfig): void {
  if (shards.etcd.endpoints.length > 0) setV8Flag('--heap-growing-percent=200')
}
