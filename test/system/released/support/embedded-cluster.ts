// EmbeddedCluster: three members in this process. They cost a fraction of the processor time of three processes.
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { type EmbeddedServer, serve } from '../../../../server/start/index.ts'

export interface Member {
  readonly port: number
  readonly directory: string
}

export class EmbeddedCluster {
  readonly nodes: readonly Member[]
  readonly #servers: readonly EmbeddedServer[]

  private constructor(nodes: readonly Member[], servers: readonly EmbeddedServer[]) {
    this.nodes = nodes
    this.#servers = servers
  }

  /** Resolves when all members are serving. */
  static async start(directoryOf: (id: number) => string): Promise<EmbeddedCluster> {
    const ports: number[] = await steadyPorts(6)
    const nodes = ports.slice(0, 3).map((port, at) => ({ port, directory: directoryOf(at + 1) }))
    const peers = ports.slice(3).map((port) => ({ host: '127.0.0.1', port }))
    const starts = nodes.map(({ port, directory }, at) => {
      const node = { id: at + 1, role: at === 0 ? 'leader' : 'follower' } as const
      return serve({ path: directory, port, config: { node, replication: { port: peers[at]?.port }, peers } })
    })
    return new EmbeddedCluster(nodes, await Promise.all(starts))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()))
  }
}
