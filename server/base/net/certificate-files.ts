// CertificateFiles: the certificates that all ports of a server use, and their renewal.
//
// 1. The files are polled by their paths. That follows symbolic links, and needs no right to list a directory.
// 2. Changed files are read once they have stopped changing, and are taken or refused together.
// 3. They are refused if they fail a check that the certificates in use pass. So a renewal never makes things worse,
//    and a setup that has always failed a check can still be renewed.
// 4. While there is a fault, the checks are repeated, because dates and permissions can mend it. The pauses grow,
//    because a check with large keys or many CAs holds the event loop.
import { stat } from 'node:fs/promises'
import type { SecureContextOptions } from 'node:tls'
import { messageOf } from '../../../lib/internal/base.ts'
import {
  type CertificateExpiry,
  type CertificatePaths,
  expiriesOf,
  type Objection,
  readCertificatesAsync,
  sentenceOf
} from './certificates.ts'

export interface CertificateFilesOptions {
  readonly paths: CertificatePaths
  readonly objectionsTo: (certificates: SecureContextOptions) => Promise<readonly Objection[]>
  /** There is a new fault, or with undefined none any more. */
  readonly onFault: (sentence: string | undefined) => void
}

type Fault = Pick<Objection, 'text' | 'detail'> & { readonly isRefusal?: boolean }

const pollMs = 1_000
/** Files are written in pieces, and one after the other. */
const settleMs = 200
const retryMsMin = 3_000
const retryMsMax = 60_000

export class CertificateFiles {
  /** A signal concerns all servers of the process. */
  static readonly #open = new Set<CertificateFiles>()

  static async reloadAll(): Promise<void> {
    await Promise.all([...CertificateFiles.#open].map((files) => files.reload()))
  }

  /** Rejects with a message for the user if the files cannot be used at all. Objections only become the `fault`. */
  static async open(options: CertificateFilesOptions): Promise<CertificateFiles> {
    const stamp = await stampOf(options.paths)
    const files = new CertificateFiles(options, stamp, await readCertificatesAsync(options.paths))
    files.#report((await options.objectionsTo(files.current)).find(({ isCertain }) => isCertain))
    CertificateFiles.#open.add(files)
    files.#pollAfter(pollMs)
    return files
  }

  readonly #options: CertificateFilesOptions
  readonly #listeners = new Set<(certificates: SecureContextOptions) => void>()
  #current: SecureContextOptions
  #expiries: readonly CertificateExpiry[]
  #fault: Fault | undefined
  /** The state of the files at the last poll, and when they were last read. */
  #seenStamp: string
  #readStamp: string
  #checkedMs = Date.now()
  #retryMs = retryMsMin
  #reloading: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | undefined

  private constructor(options: CertificateFilesOptions, stamp: string, certificates: SecureContextOptions) {
    this.#options = options
    this.#seenStamp = stamp
    this.#readStamp = stamp
    this.#current = certificates
    this.#expiries = expiriesOf(options.paths, certificates)
  }

  /** The certificates in use. A renewal replaces the object. */
  get current(): SecureContextOptions {
    return this.#current
  }

  get expiries(): readonly CertificateExpiry[] {
    return this.#expiries
  }

  /** Why the files are refused, or what is wrong with the certificates in use. It names no hosts. */
  get fault(): string | undefined {
    return this.#fault?.text
  }

  /** The `fault`, if the files are worse than the certificates in use. */
  get refusal(): string | undefined {
    return this.#fault?.isRefusal === true ? this.#fault.text : undefined
  }

  /** Calls the listener after each renewal, until the returned function is called. */
  onChange(listener: (certificates: SecureContextOptions) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Reads and checks the files without waiting for the next poll. */
  reload(): Promise<void> {
    this.#reloading = this.#reloading
      .then(() => this.#take())
      .catch((error) => this.#refuse({ text: messageOf(error) }))
    return this.#reloading
  }

  close(): void {
    CertificateFiles.#open.delete(this)
    clearTimeout(this.#timer)
  }

  get #isOpen(): boolean {
    return CertificateFiles.#open.has(this)
  }

  #pollAfter(ms: number): void {
    this.#timer = setTimeout(() => void this.#poll(), ms).unref()
  }

  async #poll(): Promise<void> {
    const stamp = await stampOf(this.#options.paths)
    const isSettled = stamp === this.#seenStamp
    this.#seenStamp = stamp
    if (isSettled && (stamp !== this.#readStamp || this.#isCheckDue())) {
      this.#retryMs = stamp === this.#readStamp ? Math.min(2 * this.#retryMs, retryMsMax) : retryMsMin
      this.#readStamp = stamp
      await this.reload()
    }
    if (this.#isOpen) this.#pollAfter(isSettled ? pollMs : settleMs)
  }

  #isCheckDue(): boolean {
    const nowMs = Date.now()
    if (this.#fault !== undefined) return Math.abs(nowMs - this.#checkedMs) >= this.#retryMs
    // A certificate is valid throughout its last second.
    return this.#expiries.some(({ expiresMs }) => this.#checkedMs < expiresMs + 1_000 && expiresMs + 1_000 <= nowMs)
  }

  async #take(): Promise<void> {
    const { paths, objectionsTo } = this.#options
    this.#checkedMs = Date.now()
    const next = await readCertificatesAsync(paths)
    const objections = await objectionsTo(next)
    const isNew = (['cert', 'key', 'ca'] as const).some((name) => String(next[name]) !== String(this.#current[name]))
    const known = isNew && objections.length > 0 ? await objectionsTo(this.#current) : objections
    const worse = objections.find(({ check }) => known.every((other) => other.check !== check))
    if (worse !== undefined) return this.#refuse(worse)
    if (!this.#isOpen) return
    if (isNew) {
      this.#current = next
      this.#expiries = expiriesOf(paths, next)
      for (const listener of this.#listeners) listener(next)
    }
    this.#report(objections.find(({ isCertain }) => isCertain))
  }

  #refuse({ text, detail }: Fault): void {
    const effect = 'The previous certificates stay in use, but only until the next start.'
    if (this.#isOpen) this.#report({ text: `${text} ${effect}`, detail, isRefusal: true })
  }

  #report(fault: Fault | undefined): void {
    const before = this.#fault && sentenceOf(this.#fault)
    const sentence = fault && sentenceOf(fault)
    this.#fault = fault
    if (sentence !== before) this.#options.onFault(sentence)
  }
}

/** A text that changes whenever one of the files does. */
async function stampOf({ cert, key, ca }: CertificatePaths): Promise<string> {
  let stamp = ''
  // One at a time, so that a file system that hangs occupies only one thread.
  for (const path of ca === undefined ? [cert, key] : [cert, key, ca]) {
    stamp += await stat(path).then(({ ino, size, mtimeMs, ctimeMs }) => `${ino} ${size} ${mtimeMs} ${ctimeMs},`, String)
  }
  return stamp
}
