// How `varve verify` and `varve repair` show collections and the progress of their check.
import { isUtf8 } from 'node:buffer'
import type { DamagedCollection } from '../../../lib/index.ts'
import { Progress } from './progress.ts'

/** A key as quoted text, or as base64 if it is not valid UTF-8. */
export const keyText = (key: Buffer): string =>
  isUtf8(key) ? JSON.stringify(String(key)) : `base64 ${key.toString('base64')}`

export function collectionText({ space, key, type }: DamagedCollection): string {
  const name = type === 'sortedSet' ? 'sorted set' : (type ?? 'collection')
  return `${name} ${keyText(key)}${space === '' ? '' : ` in the space ${JSON.stringify(space)}`}`
}

export const collectionJson = (collection: DamagedCollection): object => ({
  ...collection,
  key: String(collection.key),
  base64: collection.key.toString('base64')
})

export class CollectionProgress {
  readonly #onBegin: () => void
  #progress: Progress | undefined

  /** `onBegin` ends the progress of the files. */
  constructor(onBegin: () => void) {
    this.#onBegin = onBegin
  }

  readonly update = (done: number, total: number): void => {
    if (this.#progress === undefined) this.#onBegin()
    this.#progress ??= new Progress('collections')
    this.#progress.update({ done, total, count: done })
  }

  end(): void {
    this.#progress?.end()
  }
}

export const indexText = ({ space, name }: { readonly space: string; readonly name: string }): string =>
  `the index ${JSON.stringify(name)}${space === '' ? '' : ` of the space ${JSON.stringify(space)}`}`
