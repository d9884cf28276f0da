// The connection of a client to the server of a node, over the virtual network.
import { pickOf } from '../random.ts'
import type { ClientConnection } from '../transactions.ts'
import type { ProductionCluster } from './cluster.ts'

export interface NodeConnection extends Required<ClientConnection> {
  close(): void
}

const timeoutMs = 1_500

/**
 * Connects to the node that `pick` selects, and returns undefined if it does not serve. With `readsToEnd`, a client whose
 * time is over closes its connection and reads to the end, so that no element gets lost in a reply that is on its way.
 */
export function connectTo(cluster: ProductionCluster, pick: number, readsToEnd: boolean): NodeConnection | undefined {
  const { scheduler, network, trace, nodes } = cluster
  const node = pickOf(nodes, pick)
  if (node?.server === undefined || node.isPaused) return undefined
  const { server } = node
  const connection = server.connect()
  return {
    hasServerEnded: () => node.server !== server,
    close: () => node.operate(() => connection.destroy()),
    ask: (requests, withinMs = timeoutMs) =>
      new Promise((resolve) => {
        let isAnswered = false
        const onClose = (): void => resolve(undefined)
        // A paused process that ends drops its input, and never answers it.
        if (readsToEnd) connection.once('close', onClose)
        const close = (): void => node.operate(() => isAnswered || connection.destroy())
        scheduler.after(withinMs, readsToEnd ? close : onClose)
        const send = (): void => {
          node.requested()
          connection.ask(requests, (replies) => {
            isAnswered = true
            connection.off('close', onClose)
            trace.note('replies', node.id, replies?.length ?? 0)
            scheduler.after(network.delayMs(), () => resolve(replies))
          })
        }
        scheduler.after(network.delayMs(), () => (connection.destroyed ? send() : node.operate(send)))
      })
  }
}
