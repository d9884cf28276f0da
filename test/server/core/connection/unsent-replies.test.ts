// The replies that CLIENT REPLY drops.
import { expect, test } from 'vitest'
import { HeldItems } from '../../../../server/base/protocol/held-items.ts'
import { ok, type Reply } from '../../../../server/base/protocol/reply.ts'
import type { Caller } from '../../../../server/core/commands/base/caller.ts'
import { dropUnwanted } from '../../../../server/core/connection/unsent-replies.ts'

test('drops a reply that consists of parts, but not the confirmations of subscriptions', () => {
  const confirmations: Reply = { kind: 'many', replies: [{ kind: 'push', items: [] }] }
  const replies = [new HeldItems(3).end('map'), confirmations, ok]
  expect(dropUnwanted(replies, { repliesToDrop: 2 } as Caller)).toEqual([confirmations, ok])
})
