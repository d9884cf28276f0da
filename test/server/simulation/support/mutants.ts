// Bugs that Raft implementations have had, as patches of the sources. The simulator must detect each of them.
import type { Mutant } from '../../../support/mutants/patches.ts'

const core = (name: string): string => `server/cluster/raft/${name}.ts`

export const mutants: readonly Mutant[] = [
  {
    name: 'commits entries of older terms by counting',
    seedClass: 'losses',
    edits: [
      {
        file: core('replication'),
        find: 'index <= log.committed || !log.matches(index, term)',
        replace: 'index <= log.committed'
      }
    ]
  },
  {
    name: 'replies before its storage message is acknowledged',
    seedClass: 'crashes',
    edits: [
      {
        file: core('raft'),
        find: 'this.durableMessages.push(message)',
        replace: `if (message.to === this.id) this.durableMessages.push(message)
    else this.messages.push(message)`
      }
    ]
  },
  {
    name: 'does not persist its vote',
    seedClass: 'crashes',
    edits: [
      {
        file: core('ready'),
        find: 'from: id, entries, hardState, snapshot',
        replace: 'from: id, entries, hardState: hardState && { ...hardState, vote: 0 }, snapshot'
      }
    ]
  },
  {
    name: 'repeats a ReadIndex request with the same id',
    seedClass: 'reads',
    edits: [
      { file: core('reading'), find: 'const id = raft.readId++', replace: 'const id = raft.readId' },
      {
        file: core('reading'),
        find: 'raft.readStates.push({ id, index })',
        replace: `{
    if (id === raft.readId) raft.readId++
    raft.readStates.push({ id, index })
  }`,
        times: 2
      }
    ]
  },
  {
    name: 'begins a term without a no-op',
    seedClass: 'mixed',
    edits: [{ file: core('roles'), find: '\n  appendNoOp(raft)\n', replace: '\n' }]
  },
  {
    name: 'truncates its log on a duplicate append',
    seedClass: 'mixed',
    edits: [
      {
        file: core('log'),
        find: 'if (known < entries.length) this.append(known === 0 ? entries : entries.slice(known))',
        replace: 'if (entries.length > 0) this.append(entries)'
      }
    ]
  },
  {
    name: 'counts learners in the quorum',
    seedClass: 'members',
    edits: [
      {
        file: core('tracker'),
        find: 'return jointIndex(this.#membership, ',
        replace: `const { voters, votersOutgoing, learners } = this.#membership
    return jointIndex({ voters: [...voters, ...learners], votersOutgoing }, `
      }
    ]
  },
  {
    name: 'leaves a joint membership early: commits do not need the outgoing voters',
    seedClass: 'members',
    edits: [
      {
        file: core('quorum'),
        find: 'return Math.min(majorityIndex(halves.voters, acknowledged), majorityIndex(halves.votersOutgoing, acknowledged))',
        replace: 'return majorityIndex(halves.voters, acknowledged)'
      }
    ]
  },
  {
    name: 'leaves a joint membership early: with the entry that enters it',
    seedClass: 'members',
    edits: [
      {
        file: core('membership'),
        find: "return enterJoint(membership, change.changes, change.transition !== 'explicit')",
        replace: `const entered = enterJoint(membership, change.changes, change.transition !== 'explicit')
  if (entered.fault !== undefined || change.transition === 'explicit') return entered
  return { ...leaveJoint(entered.membership), fresh: entered.fresh }`
      }
    ]
  },
  {
    name: 'keeps its lease after it has transferred leadership',
    seedClass: 'lease',
    edits: [{ file: core('leader'), find: '  raft.reads.breakLease()\n', replace: '' }]
  },
  {
    name: 'transfers leadership to a node that leads without an election',
    seedClass: 'transfers',
    edits: [
      {
        file: core('election'),
        find: 'mayCampaign(raft)) askVotes(raft, true)',
        replace: `mayCampaign(raft)) {
    becomeCandidate(raft)
    becomeLeader(raft)
    broadcastAppend(raft)
  }`
      }
    ]
  },
  {
    name: 'votes with its old id after its disk was wiped',
    seedClass: 'wipes',
    edits: [
      {
        file: 'server/simulation/cluster.ts',
        find: 'disk.identity ?? this.#freshId()',
        replace: 'disk.identity ?? _formerId'
      }
    ]
  },
  {
    name: 'rejects an append below its snapshot for ever',
    seedClass: 'losses',
    edits: [
      {
        file: core('follower'),
        find: '    acknowledge(raft, message.from, log.committed)\n    return\n',
        replace: '    reject(raft, message)\n    return\n'
      }
    ]
  }
]
