// Bugs that storage engines and consensus servers have had, as patches of the sources. The simulation of production
// code must detect each of them.
import type { Mutant } from '../../../support/mutants/patches.ts'

export const productionMutants: readonly Mutant[] = [
  {
    name: 'stores the applied index separately from the data',
    seedClass: 'snapshots',
    edits: [
      {
        file: 'lib/engine/compaction/flusher.ts',
        find: 'yield installer.install({ add, remove: [], flushed: newest.upTo }, tables, batch)',
        replace: `yield installer.install({ add: [], remove: [], flushed: newest.upTo }, [], [])
    yield installer.install({ add, remove: [] }, tables, batch)`
      }
    ]
  },
  {
    name: 'replies before the sync',
    seedClass: 'power',
    edits: [
      {
        file: 'server/cluster/member/log/log.ts',
        find: '    await this.#synced\n',
        replace: '    this.#synced.catch(() => undefined)\n'
      }
    ]
  },
  {
    name: 'after a restart, trusts the end of its log although it may not be synced',
    seedClass: 'ends',
    edits: [
      {
        file: 'lib/components/restart.ts',
        find: 'flushedIndex: version.flushed.index }',
        // The mutant treats everything that it can read as synced, because a restart does not sync flushed entries
        // again.
        replace: 'flushedIndex: version.member === undefined ? version.flushed.index : native.walState(engine).index }'
      },
      // Disables an assertion about the last sequence, which would stop the mutant before the bug has an effect.
      {
        file: 'lib/engine/write/applier.ts',
        find: 'assert(visible === next.sequence,',
        replace: 'assert(visible >= next.sequence,'
      }
    ]
  },
  {
    name: 'executes decisions before it knows the committed entries',
    seedClass: 'leaders',
    edits: [
      {
        file: 'server/cluster/member/leadership.ts',
        find: "if (role !== 'leader') this.#isReady = this.#isHolding = false",
        replace: "this.#isReady = role === 'leader'; if (role !== 'leader') this.#isHolding = false"
      }
    ]
  },
  {
    name: 'keeps its proposals after losing leadership, and bases decisions on them when it leads again',
    seedClass: 'leaders',
    edits: [
      {
        file: 'server/cluster/member/writes/writes.ts',
        find: '      this.#unapplied.release(Number.POSITIVE_INFINITY)\n',
        replace: ''
      }
    ]
  },
  {
    name: 'serves local reads without a read barrier',
    seedClass: 'partitions',
    edits: [
      {
        file: 'server/cluster/member/reads/read-index.ts',
        find: 'if (this.#closed !== undefined) return Promise.reject(this.#closed)\n',
        replace: `if (this.#closed !== undefined) return Promise.reject(this.#closed)
    if (this.#applied >= 0) return Promise.resolve(this.#applied)
`
      }
    ]
  },
  {
    name: 'trusts its own clock',
    seedClass: 'clocks',
    edits: [
      {
        file: 'server/cluster/member/time/peer-clocks.ts',
        find: 'Interval => this.#readings.get(id)',
        replace: 'Interval => this.#readings.get(this.#ownId)'
      }
    ]
  },
  {
    name: 'reads by its own clock',
    seedClass: 'clocks',
    edits: [{ file: 'lib/engine/log/time.ts', find: "if (this.#role === 'member') return this.#lastMs", replace: '' }]
  },
  {
    name: 'lets a read report an expiry that no record has committed',
    seedClass: 'clocks',
    edits: [
      {
        file: 'server/cluster/member/time/log-time.ts',
        find: 'let untilMs = 0',
        replace: 'let untilMs = (storage as any).reach(nowMs) ?? 0'
      },
      {
        file: 'lib/member/member.ts',
        find: 'wallMs(): number {',
        replace: 'reach(timeMs: number): void { this.#components.time.reach(timeMs) }\n wallMs(): number {'
      }
    ]
  },
  {
    name: 'lets a decision report an expiry that no record has committed',
    seedClass: 'clocks',
    edits: [
      {
        file: 'server/cluster/member/writes/writes.ts',
        find: 'hasExpired = true',
        replace: ''
      }
    ]
  },
  {
    name: 'stops log time while it is ahead of the clocks',
    seedClass: 'clocks',
    edits: [{ file: 'server/cluster/member/time/log-clock.ts', find: 'slowSpeed = 0.9', replace: 'slowSpeed = 0' }]
  },
  {
    name: 'switches to the tables of a snapshot before their names are synced',
    seedClass: 'snapshots',
    edits: [
      {
        file: 'lib/engine/tree/installer.ts',
        find: 'if (tables.length > 0) yield',
        replace: 'if (tables.length > 0 && around === undefined) yield'
      }
    ]
  },
  {
    name: 'acknowledges writes after a failed sync',
    seedClass: 'disks',
    edits: [
      {
        file: 'lib/engine/log/log.ts',
        find: '        waiter.reject(toVarveError(error))\n',
        replace: '        waiter.resolve()\n'
      }
    ]
  },
  {
    name: 'promotes a learner before it has caught up',
    seedClass: 'members',
    edits: [
      {
        file: 'server/cluster/member/membership/changes.ts',
        find: ' && match >= Math.max(this.#round.index, memberListIndex)',
        replace: ''
      }
    ]
  },
  {
    name: 'lets an old copy vote before it has asked the others',
    seedClass: 'losses',
    edits: [
      {
        file: 'server/cluster/member/membership/acknowledgements.ts',
        find: 'if (!this.#hasMajority || !this.#reported.has(message.from)) return false',
        replace: ''
      }
    ]
  },
  {
    name: 'believes the report of a member whose history has diverged',
    seedClass: 'losses',
    edits: [
      {
        file: 'server/cluster/member/membership/acknowledgements.ts',
        find: 'if (index !== undefined) {',
        replace: 'if (false) {'
      }
    ]
  },
  {
    name: 'takes the leaders of a cluster and of its copy in one term for the same',
    seedClass: 'losses',
    edits: [
      { file: 'server/cluster/member/membership/term-history.ts', find: 'a.leader !== b.leader', replace: 'false' }
    ]
  },
  {
    name: 'overlooks that a cluster and its copy have committed an entry in different terms',
    seedClass: 'losses',
    edits: [
      {
        file: 'server/cluster/member/membership/term-history.ts',
        find: 'a.term < b.term ? a.last >= b.first : b.last >= a.first',
        replace: 'false'
      }
    ]
  },
  {
    name: 'stops the original when it meets a copy that has diverged',
    seedClass: 'losses',
    edits: [
      {
        file: 'server/cluster/member/membership/acknowledgements.ts',
        find: 'if (hasLostEntries(this.#history, history))',
        replace: 'if (true)'
      }
    ]
  },
  {
    name: 'recovers a cluster from a survivor that is behind another one',
    seedClass: 'losses',
    edits: [
      {
        file: 'server/cluster/member/recovery/surviving-log.ts',
        find: 'one.lastIndex < other.lastIndex',
        replace: 'one.lastIndex > other.lastIndex'
      }
    ]
  },
  {
    name: 'lets WATCH compare only sequences, and so misses a key that is created and deleted again',
    seedClass: 'transactions',
    edits: [{ file: 'server/core/services/watched-keys.ts', find: ' || isTouched(watched)', replace: '' }]
  },
  {
    name: 'misses the writes of a watched key that are not applied yet',
    seedClass: 'transactions',
    edits: [
      {
        file: 'server/cluster/member/member.ts',
        find: 'this.writeObservers.add(this.watches)',
        replace: ''
      }
    ]
  },
  {
    name: 'runs a transaction with a script without checking the watched keys',
    seedClass: 'transactions',
    edits: [
      {
        file: 'server/core/execute/transaction.ts',
        find: 'for (const one of watched) {',
        replace: "for (const one of requests.some(({ command }) => command.flags.includes('script')) ? [] : watched) {"
      }
    ]
  },
  {
    name: 'keeps the writes of a decision that has failed',
    seedClass: 'mixed',
    edits: [{ file: 'lib/engine/write/workspace/workspace.ts', find: 'this.#set.truncate(writes)', replace: '' }]
  },
  {
    name: 'hides proposed writes from the next decision',
    seedClass: 'leaders',
    edits: [
      { file: 'server/cluster/member/writes/writes.ts', find: 'this.#unapplied.add(index, entryWrites)', replace: '' }
    ]
  },
  {
    name: 'reads keys of a range whose deletion is not stored yet',
    seedClass: 'transactions',
    edits: [
      {
        file: 'lib/engine/write/workspace/write-set.ts',
        find: "if (write.type === 'deleteRange') this.#ranges.push(at)",
        replace: ''
      }
    ]
  },
  {
    name: 'lets other writes pass a long run',
    seedClass: 'transactions',
    edits: [{ file: 'server/core/store/queue.ts', find: 'this.#lock = lock', replace: '' }]
  },
  {
    name: 'lets a read on a snapshot report an expiry that no record has committed',
    seedClass: 'clocks',
    edits: [
      {
        file: 'server/cluster/member/reads/reads.ts',
        find: '() => mayBeDue, onDue: refuseDue',
        replace: '() => mayBeDue, onDue: () => {}'
      }
    ]
  },
  {
    name: 'shows a collection before its last batch is stored',
    seedClass: 'collections',
    edits: [
      {
        file: 'lib/collections/structures/collection.ts',
        find: '    yield* this.store.flush()\n',
        replace: '    this.save()\n    yield* this.store.flush()\n'
      },
      // Otherwise the build would delete its own subkeys at its end, and fail without any fault.
      {
        file: 'lib/collections/structures/any.ts',
        find: 'const existed = yield* fetched(store, () => deleteSubkeysAt(store, key))',
        replace: 'const existed = yield* fetched(store, () => store.get(key, false) !== undefined)'
      }
    ]
  },
  {
    name: 'deletes the subkeys of the old collection with the first batch of the new one',
    seedClass: 'collections',
    edits: [
      {
        file: 'lib/collections/structures/any.ts',
        find: '  yield* target.copyFrom(source)\n',
        replace: '  yield* fetched(store, () => deleteSubkeysAt(store, key))\n  yield* target.copyFrom(source)\n'
      }
    ]
  },
  {
    name: 'sends a wait again without looking for its stored reply',
    seedClass: 'queues',
    edits: [
      {
        file: 'server/core/services/sessions/member-session.ts',
        find: 'stored === undefined ?',
        replace: 'stored !== null ?'
      }
    ]
  },
  {
    name: 'drops an element that was popped for a closed connection',
    seedClass: 'queues',
    edits: [
      {
        file: 'server/cluster/forwarding/waits/member-waits.ts',
        find: 'isWanted ? undefined : putBackOf(wait.request, reply.bytes)',
        replace: 'undefined'
      }
    ]
  },
  {
    name: 'ends a wait with nil when its leader is lost',
    seedClass: 'queues',
    edits: [
      {
        file: 'server/cluster/forwarding/waits/member-link.ts',
        find: 'wait.isOnLink = false',
        replace: "this.#owner.finished({ number: wait.number, reply: { kind: 'missing' } })"
      },
      {
        file: 'server/cluster/forwarding/waits/member-waits.ts',
        find: 'wait.ending !== undefined || wait.remainingMs <= 0',
        replace: 'true'
      }
    ]
  }
]

/** Bugs that lose no data, and show only under lasting conditions. */
export const lastingMutants: readonly Mutant[] = [
  {
    name: 'gives up its leadership after a slow sync, although no disk is better',
    seedClass: 'syncs',
    edits: [
      {
        file: 'server/cluster/member/maintenance.ts',
        find: 'if (this.#context.isDamaged()) this.#leaveLeadership()',
        replace: 'if (this.#context.driver.writingTicks >= this.#context.electionTicks) this.#transfer()'
      }
    ]
  },
  {
    name: 'campaigns again while the votes wait for slow disks',
    seedClass: 'elections',
    edits: [{ file: 'server/cluster/member/driver.ts', find: 'if (awaitsVotes) this.#node.postpone()', replace: '' }]
  },
  {
    name: 'keeps no more log during a snapshot than for an absent member',
    seedClass: 'joins',
    edits: [
      { file: 'lib/member/log-limits.ts', find: 'const spaceShareMax = 3 / 4', replace: 'const spaceShareMax = 0' }
    ]
  },
  {
    name: 'lets any member continue an interrupted snapshot',
    seedClass: 'interruptions',
    edits: [
      { file: 'server/cluster/snapshots/sources.ts', find: 'tables.length === 0) return 0', replace: 'true) return 0' }
    ]
  },
  {
    name: 'waits with a full disk for the deletes in the log',
    seedClass: 'deletes',
    edits: [{ file: 'server/cluster/member/full-follower.ts', find: 'request(leader, index)', replace: '' }]
  },
  {
    name: 'keeps its leadership although its entries do not arrive',
    seedClass: 'packets',
    edits: [
      {
        file: 'server/cluster/member/stalled-leader.ts',
        find: 'if (status === undefined || status.commit === status.lastIndex) {',
        replace: 'if (true) {'
      }
    ]
  },
  {
    name: 'gives way again and again although no successor fares better',
    seedClass: 'packets',
    edits: [
      {
        file: 'server/cluster/member/stalled-leader.ts',
        find: 'const doublingsMax = 5',
        replace: 'const doublingsMax = 0'
      }
    ]
  },
  {
    name: 'takes a slow link for one that drops its entries',
    seedClass: 'values',
    edits: [
      {
        file: 'server/cluster/member/stalled-leader.ts',
        find: 'const progressBytes = 8 * 2 ** 10',
        replace: 'const progressBytes = Number.POSITIVE_INFINITY'
      }
    ]
  },
  {
    name: 'takes a slow disk for a link that drops its entries',
    seedClass: 'values',
    edits: [
      {
        file: 'server/cluster/member/member.ts',
        find: 'this.#driver.writingTicks > 0 || this.isInstalling',
        replace: 'this.isInstalling'
      }
    ]
  },
  {
    name: 'repeats a large value that is still on its way',
    seedClass: 'values',
    edits: [
      {
        file: 'server/cluster/raft/replication.ts',
        find: 'peer.probedBytes <= settings.repeatedBytesMax',
        replace: 'true'
      }
    ]
  },
  {
    name: 'spaces the campaigns of distant members like those of near ones',
    seedClass: 'distances',
    edits: [
      {
        file: 'server/cluster/member/driver.ts',
        find: 'spacingOf(roundTripTicks)',
        replace: 'spacingTicksMin'
      }
    ]
  },
  {
    name: 'lets a distant member send a snapshot',
    seedClass: 'zones',
    edits: [{ file: 'server/cluster/snapshots/sources.ts', find: ' && !roundTrips.isFarther(id, to)', replace: '' }]
  }
]
