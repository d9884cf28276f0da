// RdbFileWriter: writes an RDB file (read-file.ts).
import { Checksum } from './checksum.ts'
import { RdbOutput } from './output.ts'
import { opcodes } from './read-file.ts'
import { stringType } from './read-value.ts'
import { writeLibrary, writtenVersions } from './write-value.ts'

/** A long value is split, because its checksum would block the event loop. */
export const chunkBytesMax = 2 ** 18

export class RdbFileWriter {
  /** The size of the chunks that `take` would yield. */
  bytesHeld = 0
  #hasEnded = false
  readonly #chunks: Uint8Array[] = []
  readonly #checksum = new Checksum()
  readonly #output = new RdbOutput((chunk) => {
    this.#chunks.push(chunk)
    this.bytesHeld += chunk.length
  })

  constructor(
    fields: Readonly<Record<string, string | number>>,
    libraries: readonly Uint8Array[],
    version: number = writtenVersions.redis70
  ) {
    const output = this.#output
    output.raw(Buffer.from(version === writtenVersions.valkey9 ? `VALKEY0${version}` : `REDIS00${version}`))
    for (const field of Object.entries(fields)) {
      output.byte(opcodes.field)
      for (const part of field) output.string(Buffer.from(String(part)))
    }
    for (const code of libraries) writeLibrary(output, code)
  }

  /** The following entries belong to this database. */
  select(database: number): void {
    this.#output.byte(opcodes.database)
    this.#output.length(database)
  }

  string(key: Uint8Array, value: Uint8Array, expiresAt: number | undefined): void {
    this.#begin(stringType, key, expiresAt)
    this.#output.string(value)
  }

  /** Begins an entry with the first chunk of its encoding (`Encoding`). The others have to follow by `append`. */
  collection(key: Uint8Array, first: Uint8Array, expiresAt: number | undefined): void {
    this.#begin(first[0] as number, key, expiresAt)
    this.append(first.subarray(1))
  }

  append(chunk: Uint8Array): void {
    this.#output.raw(chunk)
  }

  end(): void {
    this.#output.byte(opcodes.end)
    this.#output.flush()
    this.#hasEnded = true
  }

  /** Yields the next chunks of the file, all of which have to be taken. Until `end`, the last bytes may be missing. */
  *take(): Generator<Uint8Array> {
    this.bytesHeld = 0
    for (const whole of this.#chunks.splice(0)) {
      for (let at = 0; at < whole.length; at += chunkBytesMax) {
        const chunk = whole.subarray(at, at + chunkBytesMax)
        this.#checksum.update(chunk)
        yield chunk
      }
    }
    if (this.#hasEnded) yield this.#checksum.digest()
  }

  #begin(type: number, key: Uint8Array, expiresAt: number | undefined): void {
    const output = this.#output
    if (expiresAt !== undefined) {
      output.byte(opcodes.expiryMs)
      output.time(expiresAt)
    }
    output.byte(type)
    output.string(key)
  }
}
