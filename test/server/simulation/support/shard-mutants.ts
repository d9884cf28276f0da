// Weakenings of the handover of slots, as patches of the sources. The simulation of shards must detect each of them.
import type { Mutant } from '../../../support/mutants/patches.ts'

const source = 'server/cluster/shards/moves/source.ts'
const target = 'server/cluster/shards/moves/target.ts'
const whileFenced = 'this.#fence ??= { sequence, timeMs, indexes }'

const ofDisks = (name: string, file: string, find: string, replace: string): Mutant => ({
  name,
  seedClass: 'disks',
  edits: [{ file: `server/${file}.ts`, find, replace }]
})

const guard = 'cluster/shards/links/guard'

export const shardMutants: readonly Mutant[] = [
  ofDisks(
    'keeps superseded slots of old disks',
    'base/topology/shards/suspension',
    'if (slots.length === 0)',
    'if (true)'
  ),
  ofDisks(
    'serves from suspended disks',
    'base/topology/shards/ownership',
    'if (suspension !== undefined)',
    'if (false)'
  ),
  ofDisks('ignores that its disks were replaced', guard, 'if (this.#live.isReplaced)', 'if (false)'),
  ofDisks('accepts its disks on new hosts', guard, ' && before === now', ''),
  ofDisks('accepts copied disks on new ports', guard, ' && !directory.isCopy', ''),
  ofDisks(
    'accepts its disks beside their original',
    'cluster/shards/links/map-probe',
    'return answer !== undefined',
    'return false'
  ),
  ofDisks('calls others from cloned disks', 'cluster/shards/links/connections', 'if (muted !== undefined', 'if (false'),
  ofDisks(
    'does not announce disks from before an election',
    'cluster/shards/links/announcer',
    'this.#describe(stamp[1])',
    ''
  ),
  {
    name: 'lifts the fence after 2 s',
    seedClass: 'partitions',
    edits: [
      {
        file: source,
        find: whileFenced,
        replace: `${whileFenced}
      if (time.nowMs() > this.#fence.timeMs + 2_000)
        return this.#task.change((record, _, { nowMs }) => abortedIn(record, 'The target is silent.', nowMs))`
      }
    ]
  },
  {
    name: 'keeps the fence only in the memory of its leader',
    seedClass: 'crashes',
    edits: [
      // The record stands for that memory: the next leader drops a fence that it has not set itself.
      {
        file: source,
        find: whileFenced,
        replace: `if (!this.hasFenced) return this.#task.change((record) => ({ ...record, move: { ...move, step: 'copying' } }))
      ${whileFenced}`
      },
      { file: source, find: 'putMarker(view.workspace, ', replace: 'this.hasFenced = true; putMarker(view.workspace, ' }
    ]
  },
  {
    name: 'accepts batches after it has taken over',
    seedClass: 'orders',
    edits: [
      {
        file: target,
        find: '!isReceiving(move, name) || !isNext(header, received)) return',
        replace: `!((move === undefined && isSame(record.ended.at(-1), name) && record.ended.at(-1).outcome === 'done') ||
        (isReceiving(move, name) && isNext(header, received)))) return`
      }
    ]
  },
  {
    name: 'takes over without having the log up to the fence',
    seedClass: 'crashes',
    edits: [{ file: target, find: ' && position.sequence >= fence.sequence', replace: '' }]
  },
  {
    name: 'takes over before its log time has reached that of the fence',
    seedClass: 'clocks',
    edits: [{ file: target, find: 'if (waitMs > 0)', replace: 'if (false)' }]
  },
  {
    name: 'puts no element back whose slot has moved',
    seedClass: 'queues',
    edits: [
      {
        file: 'server/cluster/forwarding/waits/member-waits.ts',
        find: 'void this.#followSlot(wait, reply)',
        replace: 'this.#settle(wait, reply)'
      }
    ]
  },
  {
    name: 'checks ownership without the entries that are only proposed',
    seedClass: 'partitions',
    edits: [
      {
        file: 'server/cluster/member/writes/writes.ts',
        find: '    return record === undefined ? this.#databases.ownership : ownershipAfter(record)',
        replace: '    return this.#databases.ownership'
      }
    ]
  }
]
