// CertificateProbes: after a renewal, makes a new connection to each member, and repeats that while a handshake fails.
// Open connections keep their certificates. So they hide until the next restart that two members trust different CAs,
// which neither can tell from its own files.
import { type Clock, sleep } from '../../../lib/internal/base.ts'
import type { ServedCertificates } from '../../base/net/tls.ts'
import type { MemberInfo } from '../transport/identity.ts'
import type { Transport } from '../transport/transport.ts'
import { discover } from './membership/discovery.ts'

export interface CertificateProbesOptions {
  readonly files: ServedCertificates
  readonly transport: Transport
  readonly clock: Clock
  readonly others: () => readonly MemberInfo[]
}

/** Members that are given new files at the same moment have read them after this time. */
const probeMs = 2_000

export class CertificateProbes {
  readonly #options: CertificateProbesOptions
  readonly #stopListening: () => void
  #probing = new AbortController()
  #fault: string | undefined

  constructor(options: CertificateProbesOptions) {
    this.#options = options
    this.#stopListening = options.files.onChange(() => {
      this.#probing.abort()
      this.#probing = new AbortController()
      void this.#probe(this.#probing.signal)
    })
  }

  /** What is wrong with the files, or else with new connections. It names no hosts. */
  get fault(): string | undefined {
    return this.#options.files.fault ?? this.#fault
  }

  /** Why the member would lose connections by a restart. A fault with which it has started is no such reason. */
  get restartObstacle(): string | undefined {
    return this.#options.files.refusal ?? this.#fault
  }

  close(): void {
    this.#stopListening()
    this.#probing.abort()
  }

  async #probe(signal: AbortSignal): Promise<void> {
    const { clock, others } = this.#options
    const passed = new Set<number>()
    for (let rest = others(); rest.length > 0; rest = others().filter(({ id }) => !passed.has(id))) {
      await sleep(clock, probeMs, signal)
      if (signal.aborted) return
      const faults = await Promise.all(rest.map((member) => this.#faultWith(member, passed)))
      if (signal.aborted) return
      this.#fault = faults.find((fault) => fault !== undefined)
    }
    this.#fault = undefined
  }

  async #faultWith({ id, name, addresses }: MemberInfo, passed: Set<number>): Promise<string | undefined> {
    const answer = await discover(this.#options.transport, addresses.peer[0] ?? '', {})
    if ('peer' in answer) passed.add(id)
    if ('peer' in answer || answer.code !== 'TLS') return undefined
    const cause = answer.message.replace(/(: the certificate is for .*|\.)$/, '')
    return `New connections to member ${name} fail. ${cause}. Compare tls.cert and tls.ca of both before either restarts.`
  }
}
