// Prepares the process of `varve serve` for a member of a cluster.
import type { ServerConfig } from '../../base/config/config.ts'
import { setV8Flag } from '../local/v8-flags.ts'
import { exit, exitCodes } from '../terminal/exit.ts'

/**
 * V8 compiles a function at its first call. A follower would compile the whole path of a write when it first leads, while
 * all clients wait for it, as in every rolling restart. These modules are therefore compiled as they are loaded.
 */
export async function prepareMember({ server, shards }: ServerConfig): Promise<void> {
  if (!server.hasTcp) {
    throw exit(
      exitCodes.usage,
      'A member of a cluster needs its TCP port, to which other members send clients. Leave out --no-tcp or server.tcp.'
    )
  }
  setV8Flag('--no-lazy')
  try {
    await import('../../start/server.ts')
    await import('../../cluster/member/node.ts')
  } finally {
    setV8Flag('--lazy')
  }
  if (shards.etcd.endpoints.length > 0) prepareForMoves()
}

function prepareForMoves(): void {
  // V8 lets a small heap grow by only 8 MB between full collections, and counts buffers against that. The buffers of a
  // move would cause five of them a second.
  setV8Flag('--heap-growing-percent=200')
  // Those collections discard code that has not run for a while, which would be compiled again during the handover.
  setV8Flag('--no-flush-bytecode')
}
