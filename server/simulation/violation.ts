// Violation: the error that ends a simulation when a guarantee is broken. `promised` names the guarantee.

export type Guarantee =
  | 'one leader a term'
  | 'log matching'
  | 'leader completeness'
  | 'state-machine safety'
  | 'no commit undone'
  | 'commit on a quorum'
  | 'membership as logged'
  | 'promises are durable'
  | 'an old copy takes no part'
  | 'learners catch up first'
  | 'reads are fresh'
  | 'linearizability'
  | 'liveness'
  | 'writes go on'
  | 'terms stay few'
  | 'catching up is economical'
  | 'the core goes on'
  | 'nothing acknowledged is lost'
  | 'equal contents'
  | 'whole collections'
  | 'each element goes to one client'
  | 'waits last their time'
  | 'an eviction is a delete of a whole key'
  | 'entries expire by log time'
  | 'decisions see what is before them'
  | 'one owner a slot'
  | 'a copy changes nothing'
  | 'each key is in one shard'
  | 'each increment counts once'
  | 'an expired key never returns'

export class Violation extends Error {
  readonly promised: Guarantee

  constructor(promised: Guarantee, sentence: string) {
    super(sentence)
    this.name = 'Violation'
    this.promised = promised
  }
}

export interface ViolationReport {
  readonly promised: Guarantee
  readonly sentence: string
  readonly atMs: number
}

/** Converts a thrown error to the result of a simulation. An error of the core counts as a violation too. */
export function reportOf(error: unknown, atMs: number): ViolationReport {
  if (!(error instanceof Error)) throw error
  const promised = error instanceof Violation ? error.promised : 'the core goes on'
  return { promised, sentence: error.message, atMs }
}
