// The two ends of a pin that a server holds for another process (copy-requests.ts). The server creates both files, because
// that process may run as root:
//
//   <id>.state      a PinFile as JSON, which the server replaces when it changes
//   <id>.released   the process appends a line with the number of each table that it has copied
//
// Both are only hints, which a full disk can delay. The pin gives way without them, and the process notices a missing table.
import { constants } from 'node:fs'
import { appendFile, readFile, rename, writeFile } from 'node:fs/promises'
import { noop } from '../../../lib/internal/base.ts'
import type { OutlinedPin } from '../../../lib/internal/store.ts'

type PinState = Awaited<ReturnType<OutlinedPin['state']>>

interface PinFile extends PinState {
  /** The folder for the backups of a shard. */
  readonly folder: string | undefined
}

export type RequestedPin = OutlinedPin & Pick<PinFile, 'folder'>

/** Writes the file `<path>.<ending>` in one step. */
export async function publish(path: string, ending: string, text: string): Promise<void> {
  await writeFile(`${path}.draft`, text)
  await rename(`${path}.draft`, `${path}.${ending}`)
}

/** The end of the server. */
export class HeldPin {
  readonly #pin: OutlinedPin
  #folder: string | undefined
  #readLength = 0
  #published = ''

  constructor(pin: OutlinedPin) {
    this.#pin = pin
  }

  async begin(folder: string | undefined): Promise<void> {
    this.#folder = folder
    await writeFile(`${this.#pin.path}.released`, '')
    await this.update()
  }

  async update(): Promise<void> {
    const { path, release, state } = this.#pin
    const released = await readFile(`${path}.released`, 'latin1')
    for (const line of released.slice(this.#readLength).split('\n').slice(0, -1)) release(Number(line))
    this.#readLength = released.lastIndexOf('\n') + 1
    const text = JSON.stringify({ ...(await state()), folder: this.#folder } satisfies PinFile)
    if (text !== this.#published) await publish(path, 'state', text)
    this.#published = text
  }

  end(): void {
    this.#pin.unpin()
  }
}

/** The end of the process that copies. */
export async function requestedPin(path: string, unpin: () => void): Promise<RequestedPin> {
  const read = async (): Promise<PinFile> => JSON.parse(await readFile(`${path}.state`, 'utf8'))
  const lines: string[] = []
  const flag = constants.O_WRONLY | constants.O_APPEND | constants.O_NOFOLLOW
  let appending = Promise.resolve()
  const release = (number: number): void => {
    if (lines.push(`${number}\n`) > 1) return
    appending = appending.then(() => appendFile(`${path}.released`, lines.splice(0).join(''), { flag })).catch(noop)
  }
  // When the server has stopped, the copy goes on for as long as it finds its tables.
  const state = (): Promise<PinState> => read().catch(() => ({ replaced: [], hasGivenWay: false }))
  return { path, folder: (await read()).folder, release, state, unpin }
}
