// assert: checks the invariants of varve itself, in production too. A failed assertion is a bug in varve, never a
// mistake of the user and never an operating error. In a flush, a compaction or the write of a record, it poisons the
// database (`isPermanent` of disk/fs.ts).

export class FailedAssertion extends Error {}

export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new FailedAssertion(`Internal error in varve: ${message}. Please report this.`)
}
