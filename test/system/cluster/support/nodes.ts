// ClusterProcesses: processes of `varve serve` that form a cluster with production timeouts. They can be killed,
// paused, resumed and restarted.
import type { ChildProcess } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { memberConfig, type ServerProcess, serving } from '../../../../scripts/support/servers.mjs'
import { clusterScratch } from '../../../server/support/stalls.ts'
import { spawnServer } from '../../../support/varve.ts'

export class Node {
  readonly id: number
  readonly port: number
  readonly directory: string
  readonly configFile: string
  process: ServerProcess

  constructor(member: Parameters<typeof memberConfig>[0], configFile: string, config: string, program?: string) {
    this.id = member.id
    this.port = member.port
    this.directory = member.directory
    this.configFile = configFile
    writeFileSync(configFile, config)
    this.process = spawnServer(['-f', configFile], { program })
  }

  get child(): ChildProcess {
    return this.process.child
  }

  /** The end of its output, for error messages. */
  get said(): string {
    return this.process.output.slice(-saidMax)
  }
}

/** Login and TLS for the STATUS requests of the test. */
export interface Access {
  readonly login?: { readonly username: string; readonly password: string } | undefined
  readonly tls?: { readonly ca: Buffer } | undefined
}

export interface ClusterOptions extends Access {
  /** The number of nodes; 3 if it is missing. */
  readonly size?: number
  /** The port at which the others reach a node that listens for them on this one. */
  readonly relay?: ((peerPort: number, id: number) => Promise<number>) | undefined
  /** The election timeout of all nodes, also of those that are added. With it, `yaml` cannot have the section `cluster`. */
  readonly electionTimeoutMs?: number
  /** Additional lines for the configuration of each node. */
  readonly yaml?: string | ((id: number) => string)
  /** Additional keys of the sections `server` and `storage`. */
  readonly server?: (id: number) => object
  readonly storage?: object
  /** The command line program with which the nodes start. Default: that of this project. */
  readonly program?: string
  /** The data directory of each node. Default: a temporary directory. */
  readonly directoryOf?: (id: number) => string
}

/** A busy machine causes no election in a cluster with this election timeout. */
export const calmElectionMs = 2_500
export const withoutElections: ClusterOptions = { electionTimeoutMs: calmElectionMs }
/** For a load that can stall a member for seconds. A test that needs an election may have to wait this long. */
export const withoutElectionsUnderLoad: ClusterOptions = { electionTimeoutMs: 10_000 }

const saidMax = 8_000
const pollMs = 25

export class ClusterProcesses {
  nodes: readonly Node[]
  readonly #directory: string
  readonly #options: ClusterOptions
  /** The ports at which a further node finds the cluster. */
  readonly #peers: readonly number[]

  private constructor(directory: string, nodes: readonly Node[], options: ClusterOptions, peers: readonly number[]) {
    this.#peers = peers
    this.#directory = directory
    this.nodes = nodes
    this.#options = options
  }

  /** Resolves when all nodes are serving. */
  static async start(options: ClusterOptions = {}): Promise<ClusterProcesses> {
    const { size = 3, relay, yaml = '', directoryOf, program, server, storage, electionTimeoutMs } = options
    const directory = clusterScratch()
    const ports = await steadyPorts(2 * size)
    const [client, peer] = [ports.slice(0, size), ports.slice(size)]
    const dialled = await Promise.all(peer.map((port, i) => relay?.(port, i + 1) ?? port))
    const peersOf = (id: number): number[] => dialled.filter((_, i) => i + 1 !== id || size === 1)
    const nodes = client.map((port, i): Node => {
      const id = i + 1
      const data = directoryOf?.(id) ?? join(directory, `data${id}`)
      const member = { id, port, peerPort: peer[i] as number, peers: peersOf(id), directory: data }
      const config = memberConfig(member, {
        node: { role: id === 1 ? 'leader' : 'follower' },
        server: server?.(id),
        ...(electionTimeoutMs && { cluster: { election_timeout_ms: electionTimeoutMs } }),
        replication: relay && { advertise: `127.0.0.1:${dialled[i]}` },
        storage
      })
      return new Node(member, configOf(directory, id), config + (typeof yaml === 'string' ? yaml : yaml(id)), program)
    })
    const cluster = new ClusterProcesses(directory, nodes, options, peersOf(1))
    try {
      await Promise.all(nodes.map((node) => serving(node.process)))
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
    return cluster
  }

  /** Starts a further node with the peers of the first one, and resolves when it is serving. */
  async add(id: number, token: string): Promise<Node> {
    const [port = 0, peerPort = 0] = await steadyPorts(2)
    const member = { id, port, peerPort, peers: this.#peers, directory: join(this.#directory, `data${id}`) }
    const cluster = { join_token: token.trim(), election_timeout_ms: this.#options.electionTimeoutMs }
    const node = new Node(member, configOf(this.#directory, id), memberConfig(member, { cluster }))
    this.nodes = [...this.nodes, node]
    await serving(node.process)
    return node
  }

  /** Changes the configuration file of a node, for its next start. */
  configure({ configFile }: Node, change: (text: string) => string): void {
    writeFileSync(configFile, change(readFileSync(configFile, 'utf8')))
  }

  /** Kills a node immediately, and resolves when its process has ended. */
  async kill(node: Node): Promise<void> {
    await this.end(node, 'SIGKILL')
  }

  /** Ends a node with a signal. Returns its exit code, or null if the signal ended it. */
  async end(node: Node, signal: 'SIGKILL' | 'SIGTERM'): Promise<number | null> {
    const [code] = await node.process.end(signal)
    return code
  }

  stop(node: Node): void {
    node.process.signal('SIGSTOP')
  }

  resume(node: Node): void {
    node.process.signal('SIGCONT')
  }

  /** Resolves when the node is serving. It may still be catching up. */
  async restart(node: Node, program?: string): Promise<void> {
    node.process = spawnServer(['-f', node.configFile], { program })
    await serving(node.process)
  }

  /** The STATUS of a node by name. Rejects if the node cannot be reached. */
  async status(node: Node): Promise<ReadonlyMap<string, string>> {
    const { login, tls } = this.#options
    const to = { port: node.port, host: '127.0.0.1' }
    const socket: Socket = tls === undefined ? connect(to) : connectTls({ ...to, ca: tls.ca })
    const first = login === undefined ? [] : [`AUTH ${login.username} ${login.password}`]
    socket.end([...first, 'STATUS', 'QUIT', ''].join('\n'))
    let text = ''
    for await (const chunk of socket) text += String(chunk)
    const lines = text.split('\n').map((line) => line.split(': ') as [string, string])
    return new Map(lines.filter((parts) => parts.length === 2))
  }

  /** Polls the nodes until one reports that it leads. */
  async leader(some: readonly Node[] = this.nodes): Promise<Node> {
    for (; ; await sleep(pollMs)) {
      for (const node of some) {
        const status = await this.status(node).catch(() => undefined)
        if (status?.get('Role') === 'LEADER') return node
      }
    }
  }

  /** Resolves with the applied index when it is the same on all nodes. There must be no writes meanwhile. */
  async applied(): Promise<number> {
    for (; ; await sleep(pollMs)) {
      const told = await Promise.all(this.nodes.map((node) => this.status(node)))
      const [first, ...others] = told.map((status) => Number(status.get('Applied Index')))
      if (first !== undefined && others.every((other) => other === first)) return first
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.kill(node)))
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

const configOf = (directory: string, id: number): string => join(directory, `node${id}.yaml`)
