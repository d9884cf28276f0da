// Limits failed logins with leaky buckets: one for each address and one for all addresses together. Each allows a burst
// of failures and then drains at a fixed rate. The table of addresses is bounded: the address whose last failure is the
// oldest is removed first. An attacker with very many addresses is stopped by the common bucket.

interface ThrottleRules {
  /** How many failures are allowed in a burst. */
  readonly burst: number
  /** The time after which one more failure is allowed. */
  readonly refillMs: number
}

interface ThrottleOptions {
  readonly nowMs: () => number
  readonly address?: ThrottleRules
  readonly overall?: ThrottleRules
  readonly addressesMax?: number
}

interface Bucket {
  failures: number
  atMs: number
}

export class Throttle {
  readonly #nowMs: () => number
  readonly #address: ThrottleRules
  readonly #overall: ThrottleRules
  readonly #addressesMax: number
  readonly #buckets = new Map<string, Bucket>()
  readonly #all: Bucket = { failures: 0, atMs: 0 }

  constructor({ nowMs, address, overall, addressesMax }: ThrottleOptions) {
    this.#nowMs = nowMs
    this.#address = address ?? { burst: 10, refillMs: 5_000 }
    this.#overall = overall ?? { burst: 200, refillMs: 100 }
    this.#addressesMax = addressesMax ?? 10_000
  }

  /** Milliseconds until this address may try again; 0 if it may try immediately. */
  waitOf(address: string): number {
    const bucket = this.#buckets.get(blockOf(address))
    return bucket === undefined ? 0 : this.#waitOf(bucket, this.#address)
  }

  /**
   * Milliseconds until any address may try again; 0 if it may try immediately. Logins that are known to be correct
   * (logins.ts) are exempt.
   */
  waitOfAll(): number {
    return this.#waitOf(this.#all, this.#overall)
  }

  /**
   * Counts a failure. Call this before the password is checked, and `forgive` if it was correct: otherwise many
   * concurrent attempts would pass the limit together.
   */
  count(address: string): void {
    const block = blockOf(address)
    const bucket = this.#buckets.get(block) ?? { failures: 0, atMs: this.#nowMs() }
    // The map keeps insertion order, so reinserting makes this address the most recent one.
    this.#buckets.delete(block)
    this.#buckets.set(block, bucket)
    this.#add(bucket, this.#address, 1)
    this.#add(this.#all, this.#overall, 1)
    if (this.#buckets.size <= this.#addressesMax) return
    const [oldest] = this.#buckets.keys()
    if (oldest !== undefined) this.#buckets.delete(oldest)
  }

  /** Takes back a counted failure, because the login succeeded. */
  forgive(address: string): void {
    const bucket = this.#buckets.get(blockOf(address))
    if (bucket !== undefined) this.#add(bucket, this.#address, -1)
    this.#add(this.#all, this.#overall, -1)
  }

  #add(bucket: Bucket, rules: ThrottleRules, count: number): void {
    const nowMs = this.#nowMs()
    bucket.failures = Math.max(0, levelOf(bucket, rules, nowMs) + count)
    bucket.atMs = nowMs
  }

  #waitOf(bucket: Bucket, rules: ThrottleRules): number {
    const excess = levelOf(bucket, rules, this.#nowMs()) - (rules.burst - 1)
    return excess <= 0 ? 0 : Math.ceil(excess * rules.refillMs)
  }
}

const levelOf = ({ failures, atMs }: Bucket, { refillMs }: ThrottleRules, nowMs: number): number =>
  Math.max(0, failures - Math.max(0, nowMs - atMs) / refillMs)

/**
 * The address itself, or the /64 network of an IPv6 address, because one subscriber usually has all of that network.
 */
function blockOf(address: string): string {
  if (!address.includes(':') || address.startsWith('::ffff:')) return address
  const [head = '', tail] = address.split('::')
  const start = head.split(':')
  const end = tail === undefined || tail === '' ? [] : tail.split(':')
  const zeros = Array.from({ length: tail === undefined ? 0 : Math.max(0, 8 - start.length - end.length) }, () => '0')
  return [...start, ...zeros, ...end].slice(0, 4).join(':')
}
