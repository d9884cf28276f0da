// AcknowledgementFile: the acknowledgements of all members on disk, written at most once a second. A file that is
// damaged or belongs to another cluster is ignored, because a wrong number would expel an intact member.
//
//   acknowledged  four lines: a hash · the acknowledgements as JSON · a hash · the term history as JSON
//
// Each hash is the SHA-256 of the cluster id and the next line. A file from before 0.4.0 has only the first two lines.
import { createHash } from 'node:crypto'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../../../lib/internal/base.ts'
import { replaceDataFile } from '../../../base/files/replace-file.ts'
import type { Acknowledgement } from './peers.ts'
import type { TermHistory } from './term-history.ts'

const fileName = 'acknowledged'
const pauseMs = 1_000

const hashOf = (clusterId: string, json: string): string =>
  createHash('sha256').update(clusterId).update(json).digest('hex')

async function readList<Item>(directory: string, clusterId: string, line: number): Promise<readonly Item[]> {
  const [hash, json = ''] = (await readFile(join(directory, fileName), 'utf8').catch(() => '')).split('\n').slice(line)
  return hash === hashOf(clusterId, json) ? (JSON.parse(json) as Item[]) : []
}

export const readAcknowledgements = (directory: string, clusterId: string): Promise<readonly Acknowledgement[]> =>
  readList(directory, clusterId, 0)

export const readTermHistory = (directory: string, clusterId: string): Promise<TermHistory> =>
  readList(directory, clusterId, 2)

export const removeAcknowledgements = (directory: string): Promise<void> =>
  rm(join(directory, fileName), { force: true })

export class AcknowledgementFile {
  readonly #directory: string
  readonly #clusterId: string
  readonly #clock: Clock
  #unsaved: readonly [readonly Acknowledgement[], TermHistory] | undefined
  /** Set during a write and the pause after it. */
  #busy: Promise<void> | undefined
  #cancelPause = (): void => {}

  constructor(directory: string, clusterId: string, clock: Clock) {
    this.#directory = directory
    this.#clusterId = clusterId
    this.#clock = clock
  }

  save(acknowledgements: readonly Acknowledgement[], history: TermHistory): void {
    this.#unsaved = [acknowledgements, history]
    this.#busy ??= this.#write().then(() => {
      this.#cancelPause = this.#clock.after(pauseMs, () => {
        this.#busy = undefined
        if (this.#unsaved !== undefined) this.save(...this.#unsaved)
      })
    })
  }

  async close(): Promise<void> {
    await this.#busy
    this.#cancelPause()
    await this.#write()
  }

  async #write(): Promise<void> {
    const lists = this.#unsaved
    if (lists === undefined) return
    this.#unsaved = undefined
    const lines = lists.map((list) => JSON.stringify(list)).map((json) => `${hashOf(this.#clusterId, json)}\n${json}\n`)
    try {
      await replaceDataFile(this.#directory, fileName, lines.join(''))
    } catch {
      // A full disk must not stop the member. The write is repeated after the pause.
      this.#unsaved ??= lists
    }
  }
}
