// IndexHost: the server or the data directory whose indexes `varve index` and `varve query` use.
import type { Explanation, IndexVerification, Query } from '../../../lib/index.ts'
import type { FieldDeclaration, IndexStatus } from '../../../lib/internal/client.ts'
import type { FoundPage } from '../../client/indexes/replies.ts'

export type KeyQuery = Omit<Query<Buffer, unknown>, 'filter' | 'snapshot'>

export interface IndexHost {
  list(): Promise<IndexStatus[]>
  /** Resolves when the index is built, or without `onProgress` when a server has stored the declaration. */
  create(name: string, declaration: FieldDeclaration, onProgress?: (done: number, total: number) => void): Promise<void>
  /** Resolves to whether the index existed. */
  drop(name: string): Promise<boolean>
  verify(name: string): Promise<IndexVerification<Buffer>>
  page(query: KeyQuery, hasValues: boolean): Promise<FoundPage>
  count(query: KeyQuery): Promise<number>
  explain(query: KeyQuery): Promise<Explanation>
}
