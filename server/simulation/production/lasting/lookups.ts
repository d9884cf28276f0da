// Lookups: the connections of a member that has started again, while lookups of names are slow. Each process has the
// production Resolver. A link stays cut until an attempt to dial gets an address within the deadline of the transport.
import { type Clock, sleep, withinMs } from '../../../../lib/internal/base.ts'
import { Resolver } from '../../../../lib/internal/names.ts'
import { defaultTransportLimits } from '../../../cluster/transport/limits.ts'
import type { ProductionCluster } from '../cluster.ts'
import type { ProductionNode } from '../node.ts'

/** The name of a member that is down has no address, and the name server takes this long to say so. */
const failingMs = 5_000

export class Lookups {
  readonly #cluster: ProductionCluster
  readonly #lookupMs: number
  /** Each function heals a link that is still cut. */
  readonly #heals = new Set<() => void>()

  constructor(cluster: ProductionCluster, lookupMs: number) {
    this.#cluster = cluster
    this.#lookupMs = lookupMs
  }

  /** This node dials all others, and the running ones dial it. No process knows an address yet. */
  connect(node: ProductionNode): void {
    const own = this.#resolver(node.clock)
    for (const other of this.#cluster.nodes) {
      if (other === node) continue
      void this.#dial(node, own, other)
      if (other.isRunning) void this.#dial(other, this.#resolver(other.clock), node)
    }
  }

  /** Connects all nodes, and ends the attempts. */
  end(): void {
    for (const heal of this.#heals) heal()
  }

  #resolver(clock: Clock): Resolver {
    return new Resolver(clock, async ({ host }) => {
      const isRunning = this.#cluster.node(Number(host))?.isRunning === true
      await sleep(clock, isRunning ? this.#lookupMs : failingMs)
      if (!isRunning) throw Object.assign(new Error('The name server does not answer.'), { code: 'EAI_AGAIN' })
      return [{ address: host, family: 4 }]
    })
  }

  async #dial({ id, clock }: ProductionNode, resolver: Resolver, to: ProductionNode): Promise<void> {
    const { network } = this.#cluster
    const { dialMs, backoffMsMax } = defaultTransportLimits
    const links = [{ from: id, to: to.id }]
    network.cut(links)
    const heal = (): void => {
      if (this.#heals.delete(heal)) network.heal(links)
    }
    this.#heals.add(heal)
    while (this.#heals.has(heal)) {
      try {
        await withinMs(clock, dialMs, resolver.resolve({ host: String(to.id) }, true), 'The deadline has passed.')
        heal()
      } catch {
        await sleep(clock, backoffMsMax)
      }
    }
  }
}
