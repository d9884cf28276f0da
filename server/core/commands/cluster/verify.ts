// VARVE.CLUSTER VERIFY starts a comparison of the data of all members and returns the id of the run. VARVE.CLUSTER
// DIGESTS run returns how far each member is, and in the end its digest.

import { argument } from '../../../base/protocol/description.ts'
import { arrayReply, errorReply, integerReply, type Reply, textValue } from '../../../base/protocol/reply.ts'
import type { MemberDigest } from '../../../base/topology/verification.ts'
import type { Command } from '../base/command.ts'

const standAlone = errorReply('this server runs alone: check it with varve verify')

export const verify: Command = {
  name: 'VARVE.CLUSTER VERIFY',
  arity: 2,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'varve',
  summary: 'Makes all members compute a digest of their data, and returns the id of the run. Send it to the leader.',
  serve: async ({ server }) => {
    const verification = server.cluster?.view.verification
    return verification === undefined ? standAlone : textValue(await verification.start())
  }
}

export const digests: Command = {
  name: 'VARVE.CLUSTER DIGESTS',
  arity: 3,
  flags: ['admin', 'dangerous', 'alone'],
  group: 'varve',
  usage: 'run',
  summary: 'The progress or the digest of each member in a run of VERIFY.',
  serve: async ({ server }, args) => {
    const verification = server.cluster?.view.verification
    const run = argument(args, 0).toString('latin1', 0, runBytesMax)
    return verification === undefined ? standAlone : arrayReply((await verification.state(run)).map(digestReply))
  }
}

const runBytesMax = 64

const digestReply = (digest: MemberDigest): Reply => ({
  kind: 'map',
  pairs: Object.entries(digest)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [
      textValue(name),
      typeof value === 'number' ? integerReply(value) : textValue(String(value))
    ])
})
