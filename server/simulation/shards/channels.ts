// Channels: stands for the transport below the production `Links`, which exchange maps and published messages over it.
import type { Clock } from '../../../lib/internal/base.ts'
import type { ClusterView } from '../../base/topology/view.ts'
import type { ClusterMember } from '../../cluster/member/member.ts'
import type { LinksContext } from '../../cluster/shards/links/context.ts'
import { Links } from '../../cluster/shards/links/links.ts'
import { addressText } from '../../cluster/transport/address.ts'
import { TransportFault } from '../../cluster/transport/fault.ts'
import type { ShardRoute } from '../../cluster/transport/handshake.ts'
import type { CallMessage } from '../../cluster/transport/shards/call-frames.ts'
import type { ProductionNode } from '../production/node.ts'
import type { Random } from '../random.ts'
import type { Scheduler } from '../scheduler.ts'

/** The machines on which a group runs. */
export interface Site {
  readonly peerOf: (memberId: string) => string
  readonly clientPort: number
  readonly hasCopiedFiles: boolean
  isCut: boolean
  /** A call has not reached a member of the own shard. */
  readonly onMissed?: () => void
}

interface Process {
  readonly node: ProductionNode
  readonly site: Site
  readonly channel: LinksContext['channel']
  readonly links: Links
}

const copyOf = ({ head, bytes }: CallMessage): CallMessage => ({ head: JSON.parse(JSON.stringify(head)), bytes })
const silent = (): void => {}

function viewAt({ peerOf, clientPort: port }: Site, view: ClusterView): ClusterView {
  return new Proxy(view, {
    get: (_, key: keyof ClusterView) => {
      if (key === 'members')
        return view.members.map((one) => ({ ...one, host: `node-${one.id}`, port, peer: [peerOf(one.id)] }))
      return key === 'onChange' ? view.onChange.bind(view) : view[key]
    }
  })
}

export class Channels {
  readonly processes = new Map<ProductionNode, Process>()
  /** The number of published messages that have arrived. */
  delivered = 0
  readonly #scheduler: Scheduler
  readonly #random: Random

  constructor(scheduler: Scheduler, random: Random) {
    this.#scheduler = scheduler
    this.#random = random
  }

  start(site: Site, node: ProductionNode, store: ClusterMember, clock: Clock): Links {
    const channel: Process['channel'] = {
      host: undefined,
      close: () => void this.processes.delete(node),
      open: (address, { route }) => ({
        isEnded: false,
        idleMs: 0,
        close: silent,
        call: (request, timeoutMs) =>
          new Promise((resolve, reject) => {
            clock.after(timeoutMs, () => reject(new TransportFault('SILENT', 'There was no answer.')))
            this.#scheduler.after(this.#random.between(1, 10), () => {
              this.#deliver(site, addressText(address), route as ShardRoute, request).then(
                (answer) => clock.after(1, () => resolve(answer)),
                (error) => clock.after(1, () => reject(error))
              )
            })
          })
      })
    }
    const view = viewAt(site, store.cluster as ClusterView)
    const directory = { isCopy: site.hasCopiedFiles, adopt: silent }
    const log = { debug: silent, info: silent, warn: silent, error: silent }
    const links = new Links({ store, state: store.shard, view, channel, clock, log, directory })
    this.processes.set(node, { node, site, channel, links })
    void links.ready.then(() => {
      if (node.store !== store) return
      const counts = { relayed: 0, dropped: 0 }
      links.start({
        ports: { of: ({ port }) => port },
        counts,
        queuedBytesMax: () => Number.POSITIVE_INFINITY,
        deliver: () => void this.delivered++,
        onLoss: silent
      })
    })
    return links
  }

  async #deliver(from: Site, address: string, route: ShardRoute, request: CallMessage): Promise<CallMessage> {
    const listens = ({ site, node }: Process): boolean =>
      !site.isCut && !node.isPaused && site.peerOf(String(node.id)) === address
    const host = from.isCut ? undefined : [...this.processes.values()].find(listens)?.channel.host
    const admission = host?.admit(route) ?? { sentence: 'The connection was refused.' }
    if (host !== undefined && !('sentence' in admission)) return copyOf(await host.answer(copyOf(request), route))
    if (route.fromId === route.toId) from.onMissed?.()
    throw new TransportFault('UNREACHABLE', 'sentence' in admission ? admission.sentence : '')
  }
}
