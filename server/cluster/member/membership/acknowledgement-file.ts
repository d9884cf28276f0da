// AcknowledgementFile: the acknowledgements of all members on disk, written at most once a second. A file that is
// damaged or belongs to another cluster is ignored, because a wrong number would expel an intact member.
//
//   acknowledged  two lines: the SHA-256 hash of the cluster id and the second line · the acknowledgements as JSON
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../../../lib/internal/base.ts'
import { replaceDataFile } from '../../../files/replace-file.ts'
import type { Acknowledgement } from './peers.ts'

const fileName = 'acknowledged'
const pauseMs = 1_000

const hashOf = (clusterId: string, json: string): string =>
  createHash('sha256').update(clusterId).update(json).digest('hex')

export async function readAcknowledgements(directory: string, clusterId: string): Promise<readonly Acknowledgement[]> {
  const [hash, json = ''] = (await readFile(join(directory, fileName), 'utf8').catch(() => '')).split('\n')
  return hash === hashOf(clusterId, json) ? (JSON.parse(json) as Acknowledgement[]) : []
}

export class AcknowledgementFile {
  readonly #directory: string
  readonly #clusterId: string
  readonly #clock: Clock
  #unsaved: readonly Acknowledgement[] | undefined
  /** Set during a write and the pause after it. */
  #busy: Promise<void> | undefined
  #cancelPause = (): void => {}

  constructor(directory: string, clusterId: string, clock: Clock) {
    this.#directory = directory
    this.#clusterId = clusterId
    this.#clock = clock
  }

  save(acknowledgements: readonly Acknowledgement[]): void {
    this.#unsaved = acknowledgements
    this.#busy ??= this.#write().then(() => {
      this.#cancelPause = this.#clock.after(pauseMs, () => {
        this.#busy = undefined
        if (this.#unsaved !== undefined) this.save(this.#unsaved)
      })
    })
  }

  async close(): Promise<void> {
    await this.#busy
    this.#cancelPause()
    await this.#write()
  }

  async #write(): Promise<void> {
    const acknowledgements = this.#unsaved
    if (acknowledgements === undefined) return
    this.#unsaved = undefined
    const json = JSON.stringify(acknowledgements)
    try {
      await replaceDataFile(this.#directory, fileName, `${hashOf(this.#clusterId, json)}\n${json}\n`)
    } catch {
      // A full disk must not stop the member. The write is repeated after the pause.
      this.#unsaved ??= acknowledgements
    }
  }
}
