// Reads the records of an RDB file, as Redis 2.6 to 8.10 and Valkey up to 9 write it.
//
//   file    "REDIS" · version (4 digits), or "VALKEY" · version (3 digits) · records · FF · checksum, from version 5 on
//   record  opcode · its data, or type · key · value (read-value.ts)
//
// Opcodes before a key give its expiry time and its database. A checksum of 0 means that the server wrote none.
import { malformed, RdbFault, unsupported } from './fault.ts'
import type { RdbInput } from './input.ts'
import { moduleIdIn, typeIn } from './read-value.ts'
import { canSkip, skipModuleFields, skipTemplate } from './skip-value.ts'

export const opcodes = {
  /** The field names that some hashes share, from version 15 on. */
  hashTemplate: 242,
  /** What modules attach to the next key. In Valkey: slots that the server is taking over. */
  keyData: 243,
  slotSizes: 244,
  library: 245,
  earlyLibrary: 246,
  moduleData: 247,
  idleTime: 248,
  frequency: 249,
  field: 250,
  sizes: 251,
  expiryMs: 252,
  expirySeconds: 253,
  database: 254,
  end: 255
} as const

/** Redis Enterprise writes the last use of a key in RAM (107) and the number of a slot (121), each as one length. */
const isEnterpriseOpcode = (byte: number): boolean => byte === 107 || byte === 121

/** A field in the file of one shard of varve. It names the slots whose keys the file has. */
export const slotsField = 'varve-slots'

export const headerBytes = 9
export const checksumBytes = 8
const versionsMax = { REDIS: 15, VALKEY: 80 } as const

/** Whether the bytes begin like an RDB file of any version. */
export const isRdb = (head: Buffer): boolean => /^(REDIS\d|VALKEY)\d{3}/.test(head.toString('latin1', 0, headerBytes))

/** The input is at the value of a key, which has to be read or skipped before the next record. */
export interface KeyRecord {
  readonly kind: 'key'
  readonly database: number
  readonly key: Buffer
  readonly type: number
  readonly expiresAt: number | undefined
}

export type RdbRecord =
  | KeyRecord
  /** The input is at the string with the code of a library of functions. */
  | { readonly kind: 'library' }
  /** Data of a module that belongs to no key, or is attached to the next. It has been skipped. */
  | { readonly kind: 'moduleData'; readonly module: string | undefined }
  /** A field such as `redis-ver`. */
  | { readonly kind: 'field'; readonly name: string; readonly value: Buffer }

export class RdbRecords {
  readonly version: number
  /** Where the latest record begins. */
  offset = 0
  readonly #input: RdbInput
  #database = 0
  #expiresAt: number | undefined

  /** Reads the header. @throws RdbFault */
  constructor(input: RdbInput) {
    const header = input.take(headerBytes)
    if (!isRdb(header)) malformed('it does not begin like an RDB file')
    const isValkey = header[0] === 0x56
    this.version = Number(header.toString('latin1', isValkey ? 6 : 5))
    this.#input = input
    if (this.version < (isValkey ? versionsMax.VALKEY : 1)) malformed(`its version ${this.version} does not exist`)
    if (this.version > versionsMax[isValkey ? 'VALKEY' : 'REDIS'])
      unsupported(`its format has the version ${this.version}, and varve reads those up to Redis 8.10 and Valkey 9.1`)
  }

  /** Undefined at the end, after which only the checksum follows. @throws RdbFault */
  next(): RdbRecord | undefined {
    const input = this.#input
    for (;;) {
      this.offset = input.offset
      const byte = input.byte()
      if (byte === opcodes.hashTemplate && this.version >= 15 && this.version < versionsMax.VALKEY) {
        skipTemplate(input)
        continue
      }
      if (byte < opcodes.keyData && !isEnterpriseOpcode(byte)) return this.#key(typeIn(this.version, byte))
      if (byte === opcodes.end) return undefined
      const record = this.#opcode(byte)
      if (record !== undefined) return record
    }
  }

  #key(type: number): KeyRecord {
    if (!canSkip(type)) throw new RdbFault('unknownType', `the type ${type % 256} is unknown`)
    const expiresAt = this.#expiresAt
    this.#expiresAt = undefined
    return { kind: 'key', database: this.#database, key: this.#input.string(), type, expiresAt }
  }

  #opcode(opcode: number): RdbRecord | undefined {
    const input = this.#input
    if (opcode === opcodes.expiryMs) this.#expiresAt = input.time()
    else if (opcode === opcodes.expirySeconds) this.#expiresAt = input.take(4).readInt32LE() * 1000
    else if (opcode === opcodes.database) this.#database = input.length()
    else if (opcode === opcodes.idleTime || isEnterpriseOpcode(opcode)) input.length()
    else if (opcode === opcodes.frequency) input.skip(1)
    else if (opcode === opcodes.sizes || opcode === opcodes.slotSizes)
      for (let left = opcode === opcodes.sizes ? 2 : 3; left > 0; left--) input.length()
    else return this.#record(opcode)
    return undefined
  }

  #record(opcode: number): RdbRecord {
    const input = this.#input
    if (opcode === opcodes.library) return { kind: 'library' }
    if (opcode === opcodes.field)
      return { kind: 'field', name: input.string().toString('latin1'), value: input.string() }
    if (opcode === opcodes.earlyLibrary) unsupported('it has functions of a release candidate of Redis 7.0')
    if (opcode === opcodes.moduleData) {
      const module = moduleIdIn(input).name
      skipModuleFields(input)
      return { kind: 'moduleData', module }
    }
    if (this.version >= versionsMax.VALKEY)
      unsupported('it was saved while slots moved to that server, so it has only a part of their keys')
    for (let left = input.length(); left > 0; left--) {
      input.skip(4)
      skipModuleFields(input)
    }
    return { kind: 'moduleData', module: undefined }
  }
}
