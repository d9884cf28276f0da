// Reads a node with SCAN and DUMP, and stores its keys as an RDB file. A payload of DUMP is a type, a value and a footer
// with the RDB version and a checksum, so only the keys and the opcodes are added. Each checksum is checked here, and the
// file has none.

import { ReplyError, type ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import { Checksum } from '../../../../base/rdb/checksum.ts'
import { RdbOutput } from '../../../../base/rdb/output.ts'
import { checksumBytes, opcodes } from '../../../../base/rdb/read-file.ts'
import { exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { Progress } from '../../../../tooling/terminal/progress.ts'
import { shown } from '../../entry.ts'
import type { Report } from '../../report.ts'
import type { Download } from '../download.ts'
import type { Completeness } from './completeness.ts'
import { Lost, SourceConnection, type SourceRequest } from './connection.ts'
import { isForbidden, isKeyForbidden, keyCountsOf, pagesOfKeys, selectEach } from './keys.ts'
import type { Node } from './nodes.ts'
import type { Source } from './source.ts'

export interface ScanOptions {
  /** Whether a key is left out if the source refuses to give it. */
  readonly skipUnsupported?: boolean | undefined
  readonly report: Report
  /** Gets all keys that SCAN lists, because the report names those that are left out afterwards. */
  readonly completeness: Completeness
}

const footerBytes = 10
/** That of Redis 2.6, which brought DUMP. */
const firstVersion = 6
const firstValkeyVersion = 80
const batchKeysMax = 1_000
/** The source holds the replies to a batch in its memory. The number of keys is adapted, so that they have about this size. */
const batchBytes = 4 * 2 ** 20

const headerOf = (version: number): Buffer =>
  Buffer.from(
    version >= firstValkeyVersion && version < 1_000
      ? `VALKEY${String(version).padStart(3, '0')}`
      : `REDIS${String(Math.min(version, 9_999)).padStart(4, '0')}`
  )

export async function downloadKeys(node: Node, download: Download, options: ScanOptions): Promise<void> {
  using connection = await SourceConnection.open(node.source)
  await new Scan(connection, node, download, options).run()
}

/** Some proxies close the connection at a command that they do not know, so it is tried on another one. */
async function endsConnection(source: Source, request: SourceRequest): Promise<boolean> {
  using connection = await SourceConnection.open(source)
  connection.send(request)
  try {
    await connection.line()
    return false
  } catch (error) {
    if (error instanceof Lost && !error.isSilence) return true
    throw error
  }
}

class Scan {
  readonly #connection: SourceConnection
  readonly #node: Node
  readonly #download: Download
  readonly #options: ScanOptions
  readonly #output: RdbOutput
  readonly #progress = new Progress('download')
  /** An estimate of the number of keys. */
  readonly #total: number | undefined
  /** The highest of all payloads. */
  #version = firstVersion
  /** PTTL has the error of the round trip, and PEXPIRETIME needs Redis 7.0. */
  #expiryCommand: 'PEXPIRETIME' | 'PTTL' | undefined
  #batchKeys = 1
  #keys = 0

  constructor(connection: SourceConnection, node: Node, download: Download, options: ScanOptions) {
    this.#connection = connection
    this.#node = node
    this.#download = download
    this.#options = options
    this.#output = new RdbOutput((chunk) => download.append(chunk))
    const counts = [...keyCountsOf(node.info)].filter(([database]) => database === (node.source.database ?? database))
    this.#total = counts.reduce((sum, [, keys]) => sum + keys, 0) || undefined
  }

  async run(): Promise<void> {
    const note = (sentence: string) => this.#options.report.assume(sentence)
    this.#output.raw(headerOf(this.#version))
    try {
      await this.#copyFunctions()
      for await (const database of selectEach(this.#connection, this.#node, note)) await this.#copyDatabase(database)
      this.#showProgress(this.#total ?? this.#download.bytes)
    } finally {
      this.#progress.end()
    }
    this.#output.byte(opcodes.end)
    this.#output.raw(Buffer.alloc(checksumBytes))
    this.#output.flush()
    this.#download.writeAt(0, headerOf(this.#version))
  }

  async #copyFunctions(): Promise<void> {
    const { info, source } = this.#node
    const request = ['FUNCTION', 'DUMP']
    const isEnding = await endsConnection(source, request)
    if (!isEnding) this.#connection.send(request)
    const head = isEnding ? new ReplyError('it closes the connection') : await this.#payloadHead()
    if (typeof head === 'number') return await this.#copyPayload(head, (chunk) => this.#output.raw(chunk))
    // Redis before 7.0 knows neither the command nor this field.
    const hasNone = info.size > 0 ? !Number(info.get('number_of_libraries')) : head?.code === 'ERR'
    if (head === null || hasNone) return
    const reason = `the source refuses FUNCTION DUMP (${this.#connection.quote(head)})`
    this.#options.report.assume(`No function libraries are imported, because ${reason}.`)
  }

  async #copyDatabase(database: number): Promise<void> {
    const { source, endpoint } = this.#connection
    this.#output.byte(opcodes.database)
    this.#output.length(database)
    let foundMs = performance.now()
    for await (const keys of pagesOfKeys(this.#connection, batchKeysMax)) {
      this.#options.completeness.addKeys(database, keys.length)
      for (let at = 0; at < keys.length;) {
        const batch = keys.slice(at, at + this.#batchKeys)
        at += batch.length
        const bytes = await this.#copyBatch(batch)
        const fitting = Math.ceil((batch.length * batchBytes) / (bytes + 1))
        this.#batchKeys = Math.min(fitting, 2 * this.#batchKeys, batchKeysMax)
        this.#keys += batch.length
        this.#showProgress(this.#total === undefined ? this.#download.bytes : Math.min(this.#keys, this.#total - 1))
        foundMs = performance.now()
      }
      if (performance.now() - foundMs <= source.patienceMs) continue
      throw exit(exitCodes.connection, `SCAN at the source ${endpoint} finds no further key, and does not end.`)
    }
  }

  #showProgress(done: number): void {
    const total = this.#total
    const { bytes } = this.#download
    this.#progress.update({ done, total, count: this.#keys, bytes, isBytes: total === undefined })
  }

  /** Returns the size of the payloads. */
  async #copyBatch(keys: readonly Buffer[]): Promise<number> {
    this.#expiryCommand ??= await this.#findExpiryCommand(keys[0] as Buffer)
    const command = this.#expiryCommand
    // Counted from before the request, a key never lives longer than at the source.
    const baseMs = command === 'PTTL' ? Date.now() : 0
    this.#connection.send(
      ...keys.flatMap((key) => [
        [command, key],
        ['DUMP', key]
      ])
    )
    let sum = 0
    for (const key of keys) {
      const expiry = await this.#connection.reply()
      const bytes = await this.#payloadHead()
      if (bytes instanceof ReplyError) this.#skip(key, 'DUMP', bytes)
      else if (expiry instanceof ReplyError) this.#skip(key, command, expiry)
      else if (bytes === null || expiry === -2)
        this.#options.report.skip('keys that were gone before they were read', shown(key))
      else if (expiry !== -1) this.#writeExpiry(baseMs, expiry)
      if (typeof bytes !== 'number') continue
      sum += bytes
      const isLeftOut = expiry instanceof ReplyError || expiry === -2
      await this.#copyPayload(bytes, isLeftOut ? () => {} : this.#writerOf(key))
    }
    return sum
  }

  async #findExpiryCommand(key: Buffer): Promise<'PEXPIRETIME' | 'PTTL'> {
    if (await endsConnection(this.#node.source, ['PEXPIRETIME', key])) return 'PTTL'
    const reply = await this.#connection.call('PEXPIRETIME', key)
    return reply instanceof ReplyError && !isKeyForbidden(reply) ? 'PTTL' : 'PEXPIRETIME'
  }

  #writeExpiry(baseMs: number, reply: ReplyValue): void {
    const isTime = (typeof reply === 'number' || typeof reply === 'bigint') && reply >= 0
    if (!isTime) throw this.#connection.malformed('an expiry time is not a number')
    this.#output.byte(opcodes.expiryMs)
    this.#output.time(Math.min(baseMs + Number(reply), Number.MAX_SAFE_INTEGER))
  }

  /** The key belongs behind the first byte of the payload, which is the type. */
  #writerOf(key: Buffer): (chunk: Buffer) => void {
    const output = this.#output
    let hasKey = false
    return (chunk) => {
      if (hasKey) return output.raw(chunk)
      const type = chunk[0] as number
      if (type >= opcodes.keyData) throw this.#connection.malformed(`the DUMP of ${shown(key)} has no type`)
      output.byte(type)
      output.string(key)
      output.raw(chunk.subarray(1))
      hasKey = true
    }
  }

  #skip(key: Buffer, command: string, error: ReplyError): void {
    const connection = this.#connection
    if (isForbidden(error)) {
      throw connection.refusal(command, error, 'Allow it, or have the service export an RDB file and import that.')
    }
    const what = `${command} of ${shown(key)}`
    if (!isKeyForbidden(error) && error.code !== 'TOO_LARGE') throw connection.refusal(what, error)
    if (!this.#options.skipUnsupported)
      throw connection.refusal(what, error, '--skip-unsupported leaves such keys out.')
    this.#options.report.skip('keys that the source refuses to give', shown(key))
  }

  /** The length of the payload that follows; null if the key is missing. */
  async #payloadHead(): Promise<number | ReplyError | null> {
    const line = await this.#connection.line()
    if (line.startsWith('-')) return new ReplyError(line.slice(1))
    if (line === '$-1') return null
    const bytes = /^\$\d{1,15}$/.test(line) ? Number(line.slice(1)) : 0
    if (bytes < footerBytes) throw this.#connection.malformed('the reply to DUMP is no payload')
    this.#download.expect(bytes)
    return bytes
  }

  async #copyPayload(bytes: number, write: (chunk: Buffer) => void): Promise<void> {
    const checksum = new Checksum()
    await this.#connection.copy(bytes - footerBytes, (chunk) => {
      checksum.update(chunk)
      write(chunk)
    })
    const chunks: Buffer[] = []
    await this.#connection.copy(footerBytes + 2, (chunk) => chunks.push(chunk))
    const footer = Buffer.concat(chunks)
    checksum.update(footer.subarray(0, 2))
    if (
      !checksum.digest().equals(footer.subarray(2, footerBytes)) ||
      footer.toString('latin1', footerBytes) !== '\r\n'
    ) {
      throw this.#connection.malformed('a payload of DUMP has a wrong length or checksum')
    }
    this.#version = Math.max(this.#version, footer.readUInt16LE())
  }
}
