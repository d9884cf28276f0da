// SpaceIndexes: the secondary indexes of a key space, and the queries that use them.

import { VarveError } from '../base/errors.ts'
import { Definition, type KeysOf } from '../indexes/definition.ts'
import { IndexedSpace } from '../indexes/indexed-space.ts'
import { runQuery } from '../indexes/query.ts'
import { Index } from '../indexes/secondary-index.ts'
import type { Explanation, IndexKeys, IndexOptions, Query } from '../indexes/types.ts'
import { SpaceReads } from './space-reads.ts'

/** Indexes and queries of one key space. */
export class SpaceIndexes<Key = string, Value = string> extends SpaceReads<Key, Value> {
  get #indexed(): IndexedSpace {
    this.checkReadable()
    return IndexedSpace.of(this.parts, this.knownSpace)
  }

  /**
   * Declares a secondary index. Every later write updates it in the same atomic batch, and existing entries are added
   * in the background. Declare it after each `open`, before the first write; otherwise it has to be built again.
   * `keysOf` must be synchronous, and its result must depend only on its arguments.
   *
   * @example
   * const byEmail = users.index('email', (user) => user.email, { unique: true })
   * const ada = await byEmail.get('ada@example.com')
   */
  index(name: string, keysOf: (value: Value, key: Key) => IndexKeys, options: IndexOptions = {}): Index<Key, Value> {
    if (this.parts.recovered.version.member !== undefined) {
      throw new VarveError('VARVE_MEMBER', 'A cluster does not maintain indexes. Declare them on a checkpoint of it.')
    }
    return new Index(this.#indexed.declare(new Definition(name, keysOf as KeysOf, options, this.encodings)))
  }

  /** The sorted names of the stored indexes of the space, whether they are declared or not. */
  indexes(): string[] {
    return this.#indexed.names()
  }

  /** Removes an index in one small write, and cancels its build. Does nothing if there is no such index. */
  async dropIndex(name: string): Promise<void> {
    this.parts.checkWritable()
    this.parts.checkNotAttached()
    await this.#indexed.drop(name)
  }

  /**
   * Resolves to the entries `[key, value]` that meet all conditions. It chooses the index through which they are read.
   *
   * @example
   * await users.query({ where: { country: 'NO', born: { gte: 1900 } }, orderBy: 'born', limit: 10 })
   */
  async query(query: Query<Key, Value>): Promise<[Key, Value][]> {
    return (await runQuery(this.#indexed, this.encodings, query)).entries as [Key, Value][]
  }

  /** Runs a query, and resolves to the plan that was chosen, the reason, and the cost. */
  async explain(query: Query<Key, Value>): Promise<Explanation> {
    return (await runQuery(this.#indexed, this.encodings, query)).explanation
  }
}
