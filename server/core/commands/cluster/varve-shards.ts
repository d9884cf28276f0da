// VARVE.SHARDS: the map of a sharded cluster, and the requests of `varve shards`.

import { missing, textValue } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { shardChanges } from './shard-changes.ts'
import { shardCheck } from './shard-check.ts'
import { shardUsers } from './shard-users.ts'

const map: Command = {
  name: 'VARVE.SHARDS MAP',
  arity: 2,
  // No rule can forbid it, because clients need it to send the commands that they may run.
  flags: ['envelope'],
  group: 'varve',
  summary: 'The shards with their members and slots as JSON, or nil if the cluster is not sharded.',
  serve: ({ server }) => {
    const shards = server.cluster?.shards
    if (shards?.map === undefined) return missing
    const owned = server.store.shard?.record?.owned ?? []
    return textValue(JSON.stringify({ ownId: shards.ownId, owned, map: shards.map }))
  }
}

export const varveShards = container(
  { name: 'VARVE.SHARDS', group: 'varve', summary: 'Describes and changes the shards of the cluster.' },
  [map, shardCheck, ...shardChanges, ...shardUsers]
)
