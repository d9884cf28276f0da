// New nodes that form a cluster, in memory, for tests of the bootstrap.
import {
  Bootstrap,
  type BootstrapRecord,
  type Candidate,
  type Plan
} from '../../../../server/cluster/member/bootstrap/bootstrap.ts'

interface Disk {
  id: number
  record: BootstrapRecord | undefined
}

export interface Setup {
  readonly names?: readonly string[]
  readonly data?: readonly string[]
  readonly leaders?: readonly string[]
  /** Whether peers are expected by name; otherwise any name is accepted. */
  readonly isNamed?: boolean
}

/** Nodes with disks but without a network: the test decides which node asks which, and which node stops. */
export class World {
  readonly names: readonly string[]
  /** The running nodes by name. A second node started under the same name is called "a*". */
  readonly actors: string[]
  readonly disks = new Map<string, Disk>()
  readonly nodes = new Map<string, Bootstrap>()
  /** Every plan that was formed, with the nodes that had accepted it at that moment. */
  readonly formed: Plan[] = []
  readonly #setup: Setup
  #minted = 0
  #ids = 100

  constructor(setup: Setup = {}) {
    this.#setup = setup
    this.names = setup.names ?? ['a', 'b', 'c']
    this.actors = [...this.names]
    for (const name of this.names) {
      this.disks.set(name, { id: this.#ids++, record: undefined })
      this.start(name)
    }
  }

  candidate(actor: string): Candidate {
    const { data = [], leaders = [] } = this.#setup
    const name = nameOf(actor)
    const addresses = { peer: [`${name}:1`], client: [`${name}:2`] }
    const id = this.disks.get(actor)?.id ?? 0
    return { id, name, addresses, holdsData: data.includes(name), wantsToLead: leaders.includes(name) }
  }

  start(name: string): void {
    const expected = this.#peersOf(name).map((peer) => (this.#setup.isNamed === true ? peer : undefined))
    const record = this.disks.get(name)?.record
    const mintClusterId = () => `cluster ${++this.#minted}`
    this.nodes.set(name, new Bootstrap({ self: this.candidate(name), expected, record, mintClusterId }))
  }

  /** Starts a second node of this name with a disk of its own. */
  twin(name: string): void {
    const actor = `${name}*`
    if (this.disks.has(actor)) return
    this.actors.push(actor)
    this.wipe(actor)
  }

  /** The node loses its disk and starts with a new id. */
  wipe(name: string): void {
    this.disks.set(name, { id: this.#ids++, record: undefined })
    this.start(name)
  }

  /** `asker` exchanges statements with `peer`. */
  ask(asker: string, peer: string): void {
    const said = this.node(asker).statement()
    this.node(peer).overhear(said)
    this.node(asker).hear(this.slotOf(asker, peer), this.node(peer).statement())
  }

  /** Persists the node's record. With `stops`, the node stops before it learns that the record is durable. */
  keep(name: string, stops = false): boolean {
    const record = this.node(name).toPersist()
    if (record === undefined) return false
    const disk = this.disks.get(name)
    if (disk !== undefined) disk.record = record
    if (record.isFormed) this.#checkFormed(record.plan)
    if (stops) this.start(name)
    else this.node(name).persisted(record)
    return true
  }

  slotOf(asker: string, peer: string): number {
    return this.#peersOf(asker).indexOf(nameOf(peer))
  }

  node(name: string): Bootstrap {
    const node = this.nodes.get(name)
    if (node === undefined) throw new Error(`there is no ${name}`)
    return node
  }

  /** All nodes exchange statements until nothing changes. */
  settle(rounds = 12): void {
    for (let round = 0; round < rounds; round++) {
      for (const asker of this.names) {
        for (const peer of this.#peersOf(asker)) this.ask(asker, peer)
        while (this.keep(asker));
      }
    }
  }

  outcomes(): string[] {
    return this.names.map((name) => this.node(name).outcome().kind)
  }

  #peersOf(name: string): string[] {
    return this.names.filter((peer) => peer !== nameOf(name))
  }

  /**
   * Safety: of all plans that share a member, at most one is formed by enough nodes to elect a leader. Plans without a
   * common member, which exist if every name was started twice, belong to different sets of nodes, and each set may
   * form a cluster.
   */
  #checkFormed(plan: Plan): void {
    this.formed.push(plan)
    const byCluster = new Map<string, { readonly plan: Plan; readonly ids: Set<number> }>()
    for (const { record, id } of this.disks.values()) {
      if (record?.isFormed !== true) continue
      const formed = byCluster.get(record.plan.clusterId) ?? { plan: record.plan, ids: new Set() }
      formed.ids.add(id)
      byCluster.set(record.plan.clusterId, formed)
    }
    const able = [...byCluster.values()].filter(({ ids }) => 2 * ids.size > this.names.length)
    const members = able.flatMap((formed) => formed.plan.members.map(({ id }) => id))
    if (new Set(members).size < members.length) throw new Error('two clusters can have a leader')
  }
}

export const nameOf = (actor: string): string => actor.replace('*', '')

export const formedOf = (world: World, name: string): Plan => {
  const outcome = world.node(name).outcome()
  if (outcome.kind !== 'formed') throw new Error(`${name}: ${JSON.stringify(outcome)}`)
  return outcome.plan
}
