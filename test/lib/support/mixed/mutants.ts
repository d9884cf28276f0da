// Faults where features of the library meet, as patches of the sources. The mixed model test must detect each of them.
import type { Mutant } from '../../../support/mutants/patches.ts'

const mutant = (name: string, file: string, find: string, replace: string): Mutant => ({
  name,
  edits: [{ file, find, replace }]
})

export const mixedMutants: readonly Mutant[] = [
  mutant(
    'keeps a log file for each start',
    'lib/engine/log/replayed-segments.ts',
    'shortBytes: shortSegmentBytes(segmentBytes, historyBytes)',
    'shortBytes: 0'
  ),
  mutant(
    'forgets its options, so that tools erase the history',
    'lib/options/stored-options.ts',
    'changedOptions(stored, endsExpiries',
    'changedOptions({}, endsExpiries'
  ),
  mutant(
    'loses the compression of a space',
    'lib/components/space-compressions.ts',
    'this.#unstored.set(space, compression)',
    ''
  ),
  mutant(
    'skips no sequences after a restore',
    'lib/engine/tree/lineage.ts',
    'gapMin + Buffer.from(random(5)).readUIntLE(0, 5)',
    '0'
  ),
  mutant(
    'accepts a token after its writes were lost',
    'lib/engine/tree/lineage.ts',
    '(point.session === session || session === unnamed)',
    'true'
  ),
  mutant(
    'does not report the drop of a space',
    'lib/changes/feed-reader.ts',
    "if (isFromNow || space.name === '')",
    'if (true)'
  ),
  mutant('ends a feed at a value that cannot be decoded', 'lib/changes/feed.ts', 'return { error }', 'throw error'),
  mutant(
    'logs no expiries for the last puts before a copy',
    'lib/changes/expiry-logger.ts',
    'if (lacksPuts) await',
    'if (false) await'
  ),
  mutant(
    'lets later calls overtake a conditional write',
    'lib/engine/write/decisions.ts',
    'return this.#defer(decide, this.#prefetch(target))',
    'return this.run([], (tier) => decide(tier, false)).then((result) => result)'
  ),
  mutant(
    'accepts duplicates during a build',
    'lib/indexes/local/indexed-space.ts',
    'space.owner.blocked.guard(space, live.built)',
    'void 0'
  ),
  mutant(
    'gives up a unique index that has old duplicates',
    'lib/indexes/write/build.ts',
    'if (hasDuplicate) return false',
    "if (hasDuplicate) throw new Error('duplicate')"
  ),
  mutant(
    'trusts the source text of an index function',
    'lib/indexes/local/indexed-space.ts',
    'if (!agreesWithIndex(live, hasMark',
    'if (false && !agreesWithIndex(live, hasMark'
  ),
  mutant(
    'does not maintain indexes by field after an open',
    'lib/database/open.ts',
    'await closingOnError(components, IndexedSpace.maintainAll)',
    'void 0'
  ),
  mutant(
    'does not check the index ranges that a transaction has read',
    'lib/indexes/local/reader.ts',
    'reads.noteScan(tracked)',
    'void 0'
  ),
  mutant(
    'accepts the puts of a release whose unique index another one has replaced',
    'lib/sharing/processes/owner-indexes.ts',
    'if (refusals.size === 0) {',
    '{'
  ),
  mutant(
    'skips ties between pages',
    'lib/indexes/query/selection.ts',
    'after.term + after.key',
    "after.term + '\\xff'"
  ),
  mutant(
    'takes the time of expiry for the date of an archived write',
    'lib/components/archiving.ts',
    'components.time.onRecord = local.dates.noteRecord',
    ''
  ),
  mutant(
    'confirms an upload to an archive that has lost objects',
    'lib/backup/archive/writer/archiver.ts',
    'this.#wait({ needsAudit: true })',
    'this.#wait({ needsAudit: false })'
  ),
  mutant(
    'brings expired entries back when its time is reset',
    'lib/repair/reset-time.ts',
    'hasExpired(table, timeMs)',
    'false'
  ),
  mutant(
    'repairs a directory of LevelDB',
    'lib/backup/copies/environment.ts',
    'await refuseOtherStore(outside, path)',
    ''
  )
]
