// CertificateFiles: certificate, private key and CA from files, which are read again when they change. The files are
// checked together. If new files do not match each other, the previous certificates stay in use, and the error is
// reported.
import { type FSWatcher, readFileSync, watch } from 'node:fs'
import { basename, dirname } from 'node:path'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { messageOf } from '../../../lib/internal/base.ts'
import { certificatesIn, explicitCurveFault } from './pem.ts'

export interface CertificatePaths {
  /** Paths of PEM files. `ca` has signed the certificates of the peers. */
  readonly cert: string
  readonly key: string
  readonly ca?: string | undefined
}

export interface CertificateEvents {
  /** Receives the new contents of the files. */
  readonly onChange: (options: SecureContextOptions) => void
  /** The files have changed. `fault` says why they cannot be used; undefined if they are in use. */
  readonly onReload?: ((fault: string | undefined) => void) | undefined
}

export interface CertificateExpiry {
  readonly use: 'cert' | 'ca'
  readonly path: string
  readonly expiresMs: number
}

/** The delay between a change and reading the files, because they are written one after the other. */
const debounceMs = 200

export class CertificateFiles {
  // A signal and the metrics concern the whole process, in which the ports for clients and members each have an instance.
  static readonly #open = new Set<CertificateFiles>()
  static readonly #readListeners = new Set<() => void>()

  /** Reads all files again, for file systems that do not report changes. */
  static reloadAll(): void {
    for (const files of CertificateFiles.#open) files.#reload()
  }

  static expiries(): CertificateExpiry[] {
    const all = [...CertificateFiles.#open].flatMap((files) => files.#expiries)
    return [...new Map(all.map((expiry) => [expiry.use, expiry])).values()]
  }

  /** Calls the listener whenever certificates were read, until the returned function is called. */
  static onRead(listener: () => void): () => void {
    CertificateFiles.#readListeners.add(listener)
    return () => void CertificateFiles.#readListeners.delete(listener)
  }

  #expiries: readonly CertificateExpiry[] = []
  readonly #paths: CertificatePaths
  readonly #events: CertificateEvents
  readonly #watchers: FSWatcher[] = []
  #debounceTimer: NodeJS.Timeout | undefined
  /** The certificates in use. */
  options: SecureContextOptions

  /** Throws an error with a message for the user if the files cannot be used. */
  constructor(paths: CertificatePaths, events: CertificateEvents) {
    this.#paths = paths
    this.#events = events
    this.options = readCertificates(paths)
    this.#watch()
    CertificateFiles.#open.add(this)
    this.#noteRead()
  }

  #noteRead(): void {
    this.#expiries = expiriesOf(this.#paths, this.options)
    for (const listener of CertificateFiles.#readListeners) listener()
  }

  /** Stops watching the files. */
  close(): void {
    CertificateFiles.#open.delete(this)
    clearTimeout(this.#debounceTimer)
    for (const watcher of this.#watchers) watcher.close()
  }

  /** Watches the directories, because files, and symbolic links to them, are replaced by renaming. */
  #watch(): void {
    const { cert, key, ca } = this.#paths
    const paths = [cert, key, ...(ca === undefined ? [] : [ca])]
    for (const directory of new Set(paths.map((path) => dirname(path)))) {
      const names = new Set(paths.filter((path) => dirname(path) === directory).map((path) => basename(path)))
      const watcher = watch(directory, { persistent: false }, (_, name) => {
        // Kubernetes updates a volume by replacing the symbolic link "..data"; the names of the files do not change.
        if (name === null || names.has(name) || name.startsWith('..')) this.#reloadSoon()
      })
      watcher.on('error', (error) => this.#events.onReload?.(`${directory} cannot be watched: ${error.message}.`))
      this.#watchers.push(watcher)
    }
  }

  #reloadSoon(): void {
    clearTimeout(this.#debounceTimer)
    this.#debounceTimer = setTimeout(() => this.#reload(), debounceMs).unref()
  }

  #reload(): void {
    let fault: string | undefined
    try {
      this.options = readCertificates(this.#paths)
      this.#events.onChange(this.options)
      this.#noteRead()
    } catch (error) {
      fault = `The certificates before stay in force: ${messageOf(error)}`
    }
    this.#events.onReload?.(fault)
  }
}

/** Reads the files and checks that certificate and private key belong together. */
export function readCertificates({ cert, key, ca }: CertificatePaths): SecureContextOptions {
  const options: SecureContextOptions = {
    cert: readPem('tls.cert', cert),
    key: readPem('tls.key', key),
    ...(ca === undefined ? {} : { ca: readPem('tls.ca', ca) }),
    minVersion: 'TLSv1.2'
  }
  try {
    createSecureContext(options)
  } catch (error) {
    const reason = messageOf(error)
    throw new Error(`${cert} and ${key} are no certificate and its private key, both as PEM (${reason}).`)
  }
  return options
}

function readPem(name: string, path: string): Buffer {
  let pem: Buffer
  try {
    pem = readFileSync(path)
  } catch (error) {
    throw new Error(`${name} cannot be read: ${messageOf(error)}.`)
  }
  const fault = explicitCurveFault(path, pem)
  if (fault !== undefined) throw new Error(`${name}: ${fault}`)
  return pem
}

/** A chain ends with its first certificate that expires. A file of CAs, which may keep old ones, ends with its last. */
function expiriesOf(paths: CertificatePaths, contents: SecureContextOptions): CertificateExpiry[] {
  return (['cert', 'ca'] as const).flatMap((use) => {
    const path = paths[use]
    const times = certificatesIn(contents[use]).map(({ validTo }) => Date.parse(validTo))
    if (path === undefined || times.length === 0) return []
    return { use, path, expiresMs: use === 'cert' ? Math.min(...times) : Math.max(...times) }
  })
}
