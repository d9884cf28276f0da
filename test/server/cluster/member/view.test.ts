// Tests the reply of a member to peer messages while no server listens, and its list of join tokens.

import { expect, test } from 'vitest'
import { fieldsOf } from '../../../../lib/base/fields.ts'
import { decodePeerMessage, encodePeerMessage } from '../../../../server/base/peers/messages.ts'
import { parseForwardResponse } from '../../../../server/cluster/forwarding/messages.ts'
import { memberListOf } from '../../../../server/cluster/member/membership/member-list.ts'
import { MemberView, type MemberViewContext } from '../../../../server/cluster/member/view.ts'

test('without a listener, a forwarded write is refused and other peer messages are lost', () => {
  const said: [number, Buffer][] = []
  const sendPeerMessage = (to: number, bytes: Uint8Array) => said.push([to, Buffer.from(bytes)]) > 0
  const view = new MemberView({
    clusterId: 'c',
    ownId: 1,
    sendPeerMessage
  } as Partial<MemberViewContext> as MemberViewContext)
  const asked = encodePeerMessage('forward', { id: 7, run: 'r' })
  view.peerMessageReceived(2, encodePeerMessage('published', {}))
  view.peerMessageReceived(2, Buffer.alloc(0))
  expect(said).toEqual([])
  view.peerMessageReceived(2, asked)
  expect(said.map(([to, bytes]) => [to, parseForwardResponse(decodePeerMessage(bytes)?.body)])).toEqual([
    [2, { id: 7, run: 'r', replies: 'refused' }]
  ])
  const heard: string[] = []
  const stop = view.peerMessages.on('forward', fieldsOf, (from) => void heard.push(from))
  view.peerMessageReceived(3, asked)
  expect([heard, said.length]).toEqual([['3'], 1])
  stop()
  view.peerMessageReceived(3, asked)
  expect(said.map(([to]) => to)).toEqual([2, 3])
})

test('the join tokens are listed until they expire, with the time of the clients and without their hashes', () => {
  const invitationOf = (name: string, expiresMs: number, isReplica = false) => ({
    name,
    hash: 'x',
    expiresMs,
    isReplica
  })
  const memberList = {
    ...memberListOf(undefined),
    members: [{ id: 7, name: '3', addresses: { peer: [], client: [] } }],
    invitations: [invitationOf('3', 2_000), invitationOf('4', 1_100), invitationOf('5', 3_000, true)]
  }
  const view = new MemberView({
    ownId: 1,
    memberList: () => memberList
  } as Partial<MemberViewContext> as MemberViewContext)
  view.time = { clientMs: () => 1_000, leadMs: 100, offsets: new Map() }
  expect(view.invitations).toEqual([
    { name: '3', as: 'successor', expiresMs: 1_900 },
    { name: '5', as: 'replica', expiresMs: 2_900 }
  ])
})
