import { type Arguments, argument, keysOf, oneKey } from '../protocol/description.ts'
import type { AnsweredBurst, ObservedRequest, Observer } from './observers.ts'

const cellBits = 16
/** Redis reports longer values as `raw` in any case. */
export const embeddedBytesMax = 44
const longArgumentsMin = 1_000
const editedMax = 1_000
const editedKeyBytesMax = 1_024

export class KeyUsage implements Observer {
  readonly #nowMs: () => number
  readonly #startedMs: number
  /** All times are seconds since the start. */
  readonly #accessed = new Uint32Array(2 ** cellBits)
  #now = 0
  #allAccessed = 0
  #isAsked = false
  /** The short values that APPEND and SETRANGE made last, by key. */
  readonly #edited = new Map<string, string>()
  /** When they were executed last. */
  readonly #longRequests = new WeakMap<Arguments, number>()

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
    this.#startedMs = nowMs()
  }

  tick(): void {
    this.#now = Math.max(this.#now, Math.round((this.#nowMs() - this.#startedMs) / 1_000))
  }

  executing({ command, args }: ObservedRequest): void {
    if (command.touchedKeys === undefined) return
    if (command.touchedKeys === oneKey) this.#access(argument(args, 0))
    else if (!this.#isRepeated(args)) for (const key of keysOf(command, args)) this.#access(key)
  }

  /** A long request takes up to three attempts, each of which would visit all its keys. */
  #isRepeated(args: Arguments): boolean {
    if (args.length < longArgumentsMin) return false
    const isRepeated = this.#longRequests.get(args) === this.#now
    this.#longRequests.set(args, this.#now)
    return isRepeated
  }

  #access(key: Uint8Array): void {
    this.#accessed[cellOf(key, 0, key.length)] = this.#now
  }

  answeredBurst({ burst: { name, source, spans, from }, count }: AnsweredBurst): void {
    if (count > 1 && !this.#isAsked) {
      this.#allAccessed = this.#now
      return
    }
    const step = name === 'GET' ? 2 : 4
    for (let at = step * from; at < step * (from + count); at += step) {
      this.#accessed[cellOf(source, spans[at] as number, spans[at + 1] as number)] = this.#now
    }
  }

  idleSeconds(key: Uint8Array): number {
    this.#isAsked = true
    return this.#now - Math.max(this.#allAccessed, this.#accessed[cellOf(key, 0, key.length)] as number)
  }

  noteEdited(key: Buffer, value: Buffer): void {
    if (value.length > embeddedBytesMax || key.length > editedKeyBytesMax) return
    if (this.#edited.size === editedMax) this.#edited.clear()
    this.#edited.set(key.toString('latin1'), value.toString('latin1'))
  }

  isEdited(key: Buffer, value: Uint8Array): boolean {
    const edited = this.#edited.get(key.toString('latin1'))
    return edited !== undefined && Buffer.from(edited, 'latin1').equals(value)
  }
}

function cellOf(bytes: Uint8Array, start: number, length: number): number {
  let hash = length
  for (let at = start; at < start + length; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x9e3779b1)
  return hash >>> (32 - cellBits)
}
