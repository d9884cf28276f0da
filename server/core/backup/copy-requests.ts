// Lets another process copy the data directory of a running server. It asks the server to pin its tables through files
// in the folder `requests` of that directory, which exists while a server runs. An id begins with `pin-`:
//
//   <id>.request   created by the process, which touches it regularly and removes it when it has made its copy
//   <id>/          the outline of the pinned version (lib/database/served-copies.ts)
//   <id>.answer    written by the server: empty if the outline and the files of pin-files.ts are complete, otherwise the error
//
// So the permission to write the directory takes the place of a login, the two processes need no common network, and
// the server never writes to a path that another process has chosen.
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf, noop, onAbort } from '../../../lib/internal/base.ts'
import { afterChange, pinWithOutline } from '../../../lib/internal/store.ts'
import { type BackupSource, changedShardText } from './backups.ts'
import { HeldPin, publish, type RequestedPin, requestedPin } from './pin-files.ts'

const pinPrefix = 'pin-'
const pollMs = 250
/** While the folder is empty and watched. Only a file system that reports no changes needs these polls. */
const watchedPollMs = 10_000
/** A process that has not touched its file for this long has ended. */
const silenceMs = 60_000

const folderOf = (dataDir: string): string => join(dataDir, 'requests')
const remove = (path: string): Promise<void> => rm(path, { recursive: true, force: true })
const touch = (path: string): Promise<void> => utimes(path, new Date(), new Date()).catch(() => {})

/** Watches files that are touched. The date counts only at the first look at a file, because it may jump. */
class Touches {
  readonly #seen = new Map<string, { readonly mtimeMs: number; readonly atMs: number }>()

  async isRecent(path: string): Promise<boolean> {
    const mtimeMs = (await stat(path).catch(() => undefined))?.mtimeMs
    if (mtimeMs === undefined) return false
    const nowMs = performance.now()
    const seen = this.#seen.get(path) ?? { mtimeMs, atMs: nowMs - Math.max(0, Date.now() - mtimeMs) }
    const atMs = seen.mtimeMs === mtimeMs ? seen.atMs : nowMs
    this.#seen.set(path, { mtimeMs, atMs })
    return nowMs - atMs < silenceMs
  }

  keepOnly(paths: readonly string[]): void {
    for (const path of this.#seen.keys()) if (!paths.includes(path)) this.#seen.delete(path)
  }
}

/** Touches the path regularly, until the returned function is called. */
function keepTouching(path: string): () => void {
  const timer = setInterval(() => void touch(path), silenceMs / 10)
  return () => clearInterval(timer)
}

/** Answers requests until the returned function is called. An error that repeats is reported once. */
export async function answerRequests(
  source: BackupSource,
  onError: (error: unknown) => void
): Promise<() => Promise<void>> {
  const folder = folderOf(source.database.path)
  const stopping = new AbortController()
  const { signal } = stopping
  const answers = new Answers(source, signal)
  let hasFailed = false
  /** Resolves to whether the folder is empty. */
  const poll = async (): Promise<boolean> => {
    try {
      const count = await answers.answerAll()
      hasFailed = false
      return count === 0
    } catch (error) {
      if (!hasFailed) onError(error)
      hasFailed = true
      return false
    }
  }
  await poll()
  const loop = (async () => {
    while (await sleep(pollMs, true, { signal, ref: false }).catch(() => false)) {
      const ending = new AbortController()
      const end = (): void => ending.abort()
      const endWatch = afterChange(folder, signal, end)
      const stopListening = onAbort(signal, end)
      if ((await poll()) && endWatch !== undefined)
        await sleep(watchedPollMs, undefined, { signal: ending.signal, ref: false }).catch(() => {})
      endWatch?.()
      stopListening()
    }
  })()
  return async () => {
    stopping.abort()
    await loop
    answers.unpinAll()
    await remove(folder).catch(onError)
  }
}

class Answers {
  readonly #source: BackupSource
  readonly #signal: AbortSignal
  readonly #folder: string
  readonly #touches = new Touches()
  readonly #pins = new Map<string, HeldPin>()

  constructor(source: BackupSource, signal: AbortSignal) {
    this.#source = source
    this.#signal = signal
    this.#folder = folderOf(source.database.path)
  }

  /** Resolves to the number of files that it has found. */
  async answerAll(): Promise<number> {
    const folder = this.#folder
    const isWanted = (id: string): Promise<boolean> => this.#touches.isRecent(join(folder, `${id}.request`))
    for (const [id, pin] of this.#pins) {
      if (await isWanted(id)) await pin.update().catch(noop)
      else this.#unpin(id)
    }
    const names: string[] = await readdir(folder).catch(() => mkdir(folder, { mode: 0o700 }).then(() => []))
    this.#touches.keepOnly(names.map((name) => join(folder, name)))
    for (const name of names) {
      const id = name.replace(/\.\w+$/, '')
      if (!(await isWanted(id))) await remove(join(folder, name))
      else if (name.endsWith('.request') && !names.includes(`${id}.answer`))
        await this.#answer(id).finally(keepTouching(folder))
    }
    return names.length
  }

  unpinAll(): void {
    for (const id of this.#pins.keys()) this.#unpin(id)
  }

  #unpin(id: string): void {
    this.#pins.get(id)?.end()
    this.#pins.delete(id)
  }

  async #answer(id: string): Promise<void> {
    const path = join(this.#folder, id)
    let fault = ''
    try {
      this.#unpin(id)
      await remove(path)
      if (!id.startsWith(pinPrefix)) throw new Error('The request has an unknown form. Upgrade the command varve.')
      await this.#source.catchUp()
      await this.#pin(id, path)
    } catch (error) {
      fault = messageOf(error)
    }
    await publish(path, 'answer', fault)
  }

  async #pin(id: string, path: string): Promise<void> {
    const pin = new HeldPin(await pinWithOutline(this.#source.database, path, this.#signal))
    this.#pins.set(id, pin)
    await pin.begin(await this.#source.shardFolder?.())
  }
}

/** Whether the process that has locked this directory is a server. After a crash of a server this may be wrong. */
export const takesRequests = (dataDir: string): boolean => existsSync(folderOf(dataDir))

export class RequestError extends Error {}

/** What a server provides for a copy. `nextPin` begins with the first pin, and then asks for newer ones. */
export interface Provided {
  readonly folder: string | undefined
  readonly nextPin: () => Promise<RequestedPin>
}

/** Rejects with a RequestError if the server provides nothing. */
export async function withRequests<Result>(
  dataDir: string,
  signal: AbortSignal,
  use: (provided: Provided) => Promise<Result>
): Promise<Result> {
  const ends: (() => Promise<void>)[] = []
  const ask = async (): Promise<RequestedPin> => {
    if (!takesRequests(dataDir)) throw new RequestError(`The server of ${dataDir} has stopped. Make the copy again.`)
    const path = join(folderOf(dataDir), pinPrefix + randomUUID())
    const request = `${path}.request`
    const stopTouching = keepTouching(request)
    const end = (): Promise<void> => remove(request).finally(stopTouching)
    ends.push(end)
    await writeFile(request, '', { flag: 'wx' })
    await awaitAnswer(dataDir, path, signal)
    return requestedPin(path, () => void end().catch(noop))
  }
  try {
    const first = await ask()
    let count = 0
    const nextPin = async (): Promise<RequestedPin> => {
      const pin = ++count === 1 ? first : await ask()
      if (pin.folder !== first.folder) throw new RequestError(changedShardText)
      return pin
    }
    return await use({ folder: first.folder, nextPin })
  } finally {
    await Promise.all(ends.map((end) => end()))
  }
}

async function awaitAnswer(dataDir: string, path: string, signal: AbortSignal): Promise<void> {
  const touches = new Touches()
  while (!existsSync(`${path}.answer`)) {
    if (!(await touches.isRecent(folderOf(dataDir))))
      throw new RequestError(`The server of ${dataDir} does not answer. See its log.`)
    await sleep(pollMs / 5, undefined, { signal })
  }
  const fault = await readFile(`${path}.answer`, 'utf8')
  if (fault !== '') throw new RequestError(`The server of ${dataDir} cannot copy its data: ${fault}`)
}
