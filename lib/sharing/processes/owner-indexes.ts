// OwnerIndexes: declares the indexes of all processes in the owner of a shared database.
//
// A function cannot be sent, so the owner uses the one that its own program has declared. If it has none, it waits until
// it has, or until the other process has declared all functions of the owner. That process then becomes the owner.

import { sleep } from '../../base/clock.ts'
import { VarveError } from '../../base/errors.ts'
import { timers } from '../../base/timers.ts'
import type { Components } from '../../components/components.ts'
import { Definition, fieldEncodings } from '../../indexes/definition.ts'
import { IndexedSpace } from '../../indexes/indexed-space.ts'
import type { LiveIndex } from '../../indexes/live-index.ts'
import { type DeclaredIndexes, indexKey } from './declared-indexes.ts'
import { type News, ranks, type SentIndex } from './messages.ts'

export interface Declarer {
  readonly functions: readonly SentIndex[]
  readonly rank: number
  /** Whether it has left, or the owner is leaving. */
  readonly isGone: boolean
  takeOver(): void
}

/** Processes that start together declare their indexes within this time. */
const pauseMs = 50

export class OwnerIndexes {
  readonly #components: Components
  readonly #own: DeclaredIndexes
  readonly #announce: (news: News) => void

  constructor(components: Components, own: DeclaredIndexes, announce: (news: News) => void) {
    this.#components = components
    this.#own = own
    this.#announce = announce
  }

  of(space: string): IndexedSpace {
    const { spaces } = this.#components
    return IndexedSpace.of(this.#components, space === '' ? spaces.default : spaces.of(space))
  }

  /** Whether the process has all functions of the owner. */
  areMaintainedBy(other: Declarer): boolean {
    return this.#own.functions.every((index) => hasFunction(other, index))
  }

  /** With 'if stored' it neither creates an index nor replaces one of another declaration. */
  async declare(index: SentIndex, from: Declarer, when: 'always' | 'if stored'): Promise<LiveIndex | undefined> {
    for (let waitedMs = 0; !from.isGone; waitedMs += pauseMs) {
      const indexed = this.of(index.space)
      if (when === 'if stored' && indexed.recordFor(index) === undefined) break
      const definition = this.#definitionOf(index)
      if (definition !== undefined) return indexed.declare(definition)
      // The process has dropped or replaced the index since.
      if (!hasFunction(from, index)) break
      const offered = new Set(from.functions.map(indexKey))
      const lacking = this.#own.functions.find((one) => !offered.has(indexKey(one)))
      const isAble = lacking === undefined && from.rank !== ranks.unable
      if (isAble && waitedMs > 0) from.takeOver()
      if (!isAble && waitedMs >= this.#components.settings.ownerTimeoutMs) throw noOwnerFor(index, lacking)
      await sleep(timers, pauseMs)
    }
    return undefined
  }

  #definitionOf(index: SentIndex): Definition | undefined {
    const onProgress = (done: number, total: number): void => this.#announce({ notice: 'progress', index, done, total })
    const options = { ...index.options, onProgress }
    if (index.fields !== undefined) return new Definition(index.name, index.fields, options, fieldEncodings)
    const own = this.#own.definitionOf(index)
    return own && new Definition(index.name, own.keysOf, options, own.encodings)
  }
}

const hasFunction = ({ functions }: Declarer, index: SentIndex): boolean =>
  functions.some((one) => indexKey(one) === indexKey(index) && one.fingerprint === index.fingerprint)

function noOwnerFor(wanted: SentIndex, lacking: SentIndex | undefined): VarveError {
  const reason = lacking === undefined ? 'has failed to take over' : `has not declared that of '${lacking.name}'`
  return new VarveError(
    'VARVE_OWNER_ONLY',
    `The index '${wanted.name}' cannot be maintained: the owner, process ${process.pid}, has not declared its function, and this process ${reason}. Declare all indexes by function directly after open, or use indexes by field.`
  )
}
