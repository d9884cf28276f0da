// Tests replication from the leader to its peers: proposals, conflicting logs and flow control.
import { describe, expect, test } from 'vitest'
import type { PeerMessage } from '../../../../server/cluster/raft/types.ts'
import { Group, normal, progressOf } from '../support/group.ts'

const entriesTo = (group: Group, to: number): number[] =>
  group.wire.flatMap((message) => (message.kind === 'append' && message.to === to ? [message.entries.length] : []))

describe('proposals', () => {
  test('are applied by all, in order, and their payloads are the same objects', () => {
    const group = new Group(3).elect(1)
    const ref = { any: 'thing' }
    expect(group.node(1).propose([{ size: 5, ref }])).toEqual({
      status: 'appended',
      term: 1,
      firstIndex: 3,
      lastIndex: 3
    })
    group.settle()
    group.propose(1, 'a', 'b')
    for (const { id } of group.members) {
      expect(group.words(id)).toEqual([ref, 'a', 'b'])
      expect(group.words(id)[0]).toBe(ref)
    }
  })

  test('are forwarded by a follower, unless it may not', () => {
    const group = new Group(3).elect(1)
    expect(group.propose(2, 'a')).toEqual({ status: 'forwarded', to: 1 })
    expect(group.words(3)).toEqual(['a'])
    const own = new Group(3, { config: { forwardProposals: false } }).elect(1)
    expect(own.propose(2, 'a')).toEqual({ status: 'dropped', reason: 'notForwarded' })
  })

  test('are forwarded again after a change of leader', () => {
    const group = new Group(3).elect(1)
    group.node(3).propose([{ size: 1, ref: 'a' }])
    group.process(3)
    const [forwarded] = group.wire.splice(0)
    group.node(1).transferLeader(2)
    group.settle()
    group.wire.push(forwarded as PeerMessage)
    group.settle()
    expect(group.words(3)).toEqual(['a'])
  })

  test('without a leader are dropped, and forwarded ones return a fault', () => {
    const group = new Group(3)
    expect(group.propose(1, 'a')).toEqual({ status: 'dropped', reason: 'noLeader' })
    const proposals = [{ kind: 'normal', payload: { size: 1, ref: 'a' } }] as const
    expect(group.node(1).step({ kind: 'propose', to: 1, from: 2, proposals })).toEqual({
      kind: 'dropped',
      reason: 'noLeader'
    })
    expect(() => group.node(1).propose([])).toThrow('a proposal needs a payload')
  })

  test('are dropped beyond the limit of uncommitted bytes until entries are applied', () => {
    const group = new Group(3, { config: { uncommittedBytesMax: 10 } }).elect(1)
    group.isLost = () => true
    expect(group.propose(1, 'longer than the limit').status).toBe('appended')
    expect(group.propose(1, 'a')).toEqual({ status: 'dropped', reason: 'uncommittedBytes' })
    group.isLost = () => false
    group.tick(1)
    expect(group.words(2)).toEqual(['longer than the limit'])
    expect(group.propose(1, '12345').status).toBe('appended')
  })
})

describe('conflicting logs', () => {
  // Node 3 has entries of a term that were never committed.
  const diverged = (config = {}) => {
    const group = new Group(3, { config: { checkQuorum: false, preVote: false, ...config } }).elect(3)
    group.isLost = ({ from }) => from === 3
    for (const word of ['x', 'y', 'z']) group.propose(3, word)
    group.isLost = ({ to, from }) => to === 3 || from === 3
    group.elect(1)
    group.propose(1, 'a')
    group.isLost = () => false
    return group
  }

  test('are replaced by the log of the leader, and no replaced entry is applied', () => {
    const group = diverged()
    group.tick(1)
    expect(group.node(3).status()).toMatchObject({ term: 2, commit: 4, lastIndex: 4 })
    expect(group.words(3)).toEqual(['a'])
    expect(group.member(3).storage.entries(2, 5, 1 << 20)).toEqual(group.member(1).storage.entries(2, 5, 1 << 20))
  })

  test('need one round trip for each term, not for each entry', () => {
    const group = diverged()
    group.propose(1, 'b', 'c', 'd', 'e', 'f')
    group.sent.length = 0
    group.tick(1)
    expect(group.sent.filter(({ kind, to }) => kind === 'append' && to === 3).length).toBeLessThan(5)
    expect(group.words(3)).toEqual(['a', 'b', 'c', 'd', 'e', 'f'])
  })

  test('are not truncated by an old append', () => {
    const group = new Group(3).elect(1)
    group.node(1).propose([{ size: 1, ref: 'a' }])
    group.process(1)
    const old = group.wire.filter(({ to }) => to === 2)
    group.settle()
    group.isLost = ({ from }) => from === 2 || from === 3
    group.propose(1, 'b')
    expect(group.node(2).status()).toMatchObject({ lastIndex: 4, commit: 3 })
    group.wire.push(...old)
    group.settle()
    expect(group.node(2).status()).toMatchObject({ lastIndex: 4, commit: 3 })
    // The same holds for an append below the commit index: the response tells the leader where to continue.
    group.sent.length = 0
    group.node(2).step({ kind: 'append', to: 2, from: 1, term: 1, index: 1, logTerm: 1, entries: [], commit: 1 })
    group.process(2)
    expect(group.sent).toMatchObject([{ kind: 'appendResponse', reject: false, index: 3 }])
  })

  test('never lose committed entries', () => {
    const group = new Group(3).elect(1)
    group.propose(1, 'a')
    const entries = [normal(9, 3, 'b')]
    const step = () =>
      group.node(2).step({ kind: 'append', to: 2, from: 3, term: 9, index: 2, logTerm: 1, entries, commit: 3 })
    step()
    expect(group.node(2).status()).toMatchObject({ commit: 3, lastIndex: 3 })
    group.settle()
    expect(group.words(2)).toEqual(['a'])
  })

  test('commit entries of earlier terms only with one of the current term', () => {
    const group = new Group(3, { config: { checkQuorum: false, preVote: false } }).elect(1)
    // Node 2 has the entry, and node 1 does not know that.
    group.isLost = ({ kind, to }) => to === 3 || kind === 'appendResponse'
    group.propose(1, 'a')
    group.node(1).step({ kind: 'heartbeatResponse', to: 1, from: 3, term: 2, round: 1 })
    group.isLost = ({ kind, to }) => (to === 3 && kind === 'append') || kind === 'appendResponse'
    group.node(1).campaign()
    group.settle()
    expect(group.node(1).status()).toMatchObject({ role: 'leader', term: 3, lastIndex: 4, commit: 2 })
    group
      .node(1)
      .step({ kind: 'appendResponse', to: 1, from: 2, term: 3, index: 3, reject: false, hint: 0, hintTerm: 0 })
    expect(group.node(1).status().commit).toBe(2)
    group.isLost = () => false
    group.tick(1)
    expect(group.node(1).status().commit).toBe(4)
  })

  test('ignore outdated rejections', () => {
    const group = new Group(3).elect(1)
    group.propose(1, 'a')
    const reject = { kind: 'appendResponse', to: 1, from: 2, term: 1, reject: true, hint: 1, hintTerm: 1 } as const
    group.node(1).step({ ...reject, index: 2 })
    expect(progressOf(group, 1, 2)).toMatchObject({ state: 'replicate', match: 3, next: 4 })
    group.node(1).reportUnreachable(2)
    group.node(1).step({ ...reject, index: 1 })
    expect(progressOf(group, 1, 2)).toMatchObject({ state: 'probe', match: 3, next: 4 })
  })
})

describe('flow control', () => {
  test('limits the messages in flight', () => {
    const group = new Group(3, { config: { inflightMessagesMax: 2, messageBytesMax: 1 } }).elect(1)
    for (const word of ['a', 'b', 'c', 'd']) group.node(1).propose([{ size: 1, ref: word }])
    group.process(1)
    expect(entriesTo(group, 2)).toEqual([1, 1])
    expect(progressOf(group, 1, 2)).toMatchObject({ inflight: 2, isInflightFull: true, isPaused: true })
    group.settle()
    expect(group.words(2)).toEqual(['a', 'b', 'c', 'd'])
    expect(progressOf(group, 1, 2)).toMatchObject({ inflight: 0, isPaused: false })
  })

  test('limits the bytes in flight, which the last message may exceed', () => {
    const group = new Group(3, { config: { inflightBytesMax: 20, messageBytesMax: 1 } }).elect(1)
    for (const word of ['123456789012', '123456789012', 'c']) group.node(1).propose([{ size: word.length, ref: word }])
    group.process(1)
    expect(entriesTo(group, 2)).toEqual([1, 1])
    group.settle()
    expect(group.words(2)).toHaveLength(3)
  })

  test('halves the window when pipelined appends are rejected, and restores it with acknowledgements', () => {
    const group = new Group(2, { config: { inflightMessagesMax: 64, messageBytesMax: 1 } }).elect(1)
    const roundTrip = () => {
      group.deliver(2)
      group.process(2)
      group.deliver(1)
      group.process(1)
      return progressOf(group, 1, 2).inflight
    }
    const loseFirstAppend = () => {
      group.wire.shift()
      roundTrip()
      expect(progressOf(group, 1, 2).state).toBe('probe')
      return roundTrip()
    }
    for (let ref = 0; ref < 500; ref++) group.node(1).propose([{ size: 1, ref }])
    group.process(1)
    expect(Array.from({ length: 5 }, loseFirstAppend)).toEqual([32, 16, 8, 4, 4])
    expect(Array.from({ length: 5 }, roundTrip)).toEqual([8, 16, 32, 64, 64])
    expect(group.settle().words(2)).toHaveLength(500)
  })

  test('detects lost appends with an empty append after a heartbeat', () => {
    const group = new Group(3, { config: { inflightMessagesMax: 2, messageBytesMax: 1 } }).elect(1)
    group.isLost = ({ to, kind }) => to === 2 && kind === 'append'
    group.propose(1, 'a')
    group.propose(1, 'b')
    group.propose(1, 'c')
    group.isLost = () => false
    group.tick(1)
    expect(group.words(2)).toEqual(['a', 'b', 'c'])
  })

  test('sends an unreachable peer one append for each heartbeat', () => {
    const group = new Group(3).elect(1)
    group.node(1).reportUnreachable(2)
    group.node(1).reportUnreachable(2)
    group.node(2).reportUnreachable(1)
    expect(progressOf(group, 1, 2).state).toBe('probe')
    group.isLost = ({ from }) => from === 2
    group.propose(1, 'a')
    group.propose(1, 'b')
    expect(progressOf(group, 1, 2)).toMatchObject({ state: 'probe', isPaused: true, next: 3 })
    group.isLost = () => false
    group.tick(1)
    expect(progressOf(group, 1, 2)).toMatchObject({ state: 'replicate', match: 4 })
  })

  test('limits the size of a message to at least one entry', () => {
    const group = new Group(2, { config: { messageBytesMax: 100 } }).elect(1)
    group.isLost = () => true
    group.propose(1, 'a', 'b', 'c', 'd', 'e')
    group.isLost = () => false
    group.sent.length = 0
    group.tick(1)
    const counts = group.sent.flatMap((message) => (message.kind === 'append' ? [message.entries.length] : []))
    // Each entry counts as 33 bytes.
    expect(Math.max(...counts)).toBe(3)
    expect(group.words(2)).toHaveLength(5)
  })
})

describe('unexpected messages', () => {
  test('the answer to an append of an earlier term does not make the same leader send its log again', () => {
    const group = new Group(3).elect(1)
    group.isLost = ({ to, kind }) => to === 3 && kind === 'append'
    for (const successor of [2, 1]) {
      group.node(3 - successor).transferLeader(successor)
      group.settle()
    }
    group.tick(1)
    expect(group.leaders).toEqual([1])
    group.sent.length = 0
    group.node(3).step({ kind: 'append', to: 3, from: 1, term: 1, index: 2, logTerm: 1, entries: [], commit: 2 })
    group.settle()
    expect(group.sent).toMatchObject([{ kind: 'appendResponse', to: 1, term: 3, index: 0 }])
  })

  test('answers of unknown nodes return a fault', () => {
    const group = new Group(3).elect(1)
    const answers = [
      { kind: 'appendResponse', to: 1, from: 9, term: 1, index: 9, reject: false, hint: 0, hintTerm: 0 },
      { kind: 'heartbeatResponse', to: 1, from: 9, term: 1, round: 1 },
      { kind: 'voteResponse', to: 1, from: 9, term: 1, reject: false },
      { kind: 'preVoteResponse', to: 1, from: 9, term: 2, reject: false },
      { kind: 'readIndexResponse', to: 1, from: 9, term: 1, id: 1, index: 1 }
    ] as const
    for (const answer of answers) expect(group.node(1).step(answer)).toEqual({ kind: 'unknownPeer' })
  })

  test('answers for a leader are ignored by a follower, and appends by a leader', () => {
    const group = new Group(3).elect(1)
    group.node(2).step({ kind: 'heartbeatResponse', to: 2, from: 3, term: 1, round: 1 })
    group
      .node(2)
      .step({ kind: 'appendResponse', to: 2, from: 3, term: 1, index: 9, reject: false, hint: 0, hintTerm: 0 })
    const { membership } = group.member(1)
    const snapshot = { index: 9, term: 1, membership, ref: undefined }
    group.node(1).step({ kind: 'append', to: 1, from: 2, term: 1, index: 2, logTerm: 1, entries: [], commit: 2 })
    group.node(1).step({ kind: 'heartbeat', to: 1, from: 2, term: 1, commit: 2, round: 1 })
    group.node(1).step({ kind: 'snapshot', to: 1, from: 2, term: 1, snapshot })
    group.node(1).step({ kind: 'timeoutNow', to: 1, from: 2, term: 1 })
    expect(group.members.map(({ node }) => node.hasReady())).toEqual([false, false, false])
    expect(group.leaders).toEqual([1])
  })
})
