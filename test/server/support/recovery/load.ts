// Load: the clients of a site. A client whose job times out or fails closes its connection, and tries again on another.
import type { Server } from '../../../../server/start/server.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { Client, encode, isError } from '../../core/execute/support/client.ts'
import { jobs, type Plan } from './plan.ts'

interface Job {
  /** The encoded requests of each pipeline. */
  readonly pipelines: readonly (readonly string[])[]
  retries: number
}

interface Attempt {
  readonly job: Job
  readonly target: number
  readonly client: Client
  readonly beganTick: number
  pipeline: number
}

export class Load {
  ticks = 0
  timeoutTicks = Number.POSITIVE_INFINITY
  answered = 0
  slowestTicks = 0
  failures = 0
  lastFailure = { tick: 0, reason: '' }
  readonly running = new Set<Attempt>()
  readonly #plan: Plan
  readonly #servers: readonly Server[]
  readonly #draws: ReturnType<typeof drawsOf>
  /** The unused connections to each server. */
  readonly #pools: Client[][]
  readonly #retries: { readonly tick: number; readonly job: Job }[] = []

  constructor(plan: Plan, servers: readonly Server[]) {
    this.#plan = plan
    this.#servers = servers
    this.#draws = drawsOf(randomOf(plan.seed + 1))
    this.#pools = servers.map(() => [])
  }

  drawJob(): Job {
    const { below, oneOf } = this.#draws
    const key = String(below(this.#plan.keyCount))
    const requestsOf = (text: string) => text.split('; ').map((line) => encode(line.replaceAll('#', key).split(' ')))
    return { pipelines: jobs[oneOf(this.#plan.jobs)].map(requestsOf), retries: this.#plan.retries }
  }

  begin(job = this.drawJob()): void {
    const target = this.#draws.oneOf(this.#plan.targets)
    const pool = this.#pools[target] as Client[]
    while (pool.at(-1)?.isClosed === true) pool.pop()
    const client = pool.pop() ?? new Client(this.#servers[target] as Server)
    const attempt = { job, target, client, beganTick: this.ticks, pipeline: 0 }
    this.running.add(attempt)
    this.#continue(attempt)
  }

  /** Takes the replies that have arrived, so a round trip lasts at least one tick. */
  tick(): void {
    this.ticks++
    for (const attempt of this.running) {
      const { client, job, beganTick } = attempt
      const error = client.replies.flat().find(isError)
      if (error !== undefined) this.#fail(attempt, String(error))
      else if (client.replies.length === job.pipelines[attempt.pipeline]?.length) {
        attempt.pipeline++
        this.#continue(attempt)
      } else if (client.isClosed) this.#fail(attempt, 'closed by the server')
      else if (this.ticks - beganTick >= this.timeoutTicks) this.#fail(attempt, 'timeout')
    }
    while (this.#retries[0]?.tick === this.ticks) this.begin(this.#retries.shift()?.job)
  }

  close(): void {
    for (const { client } of this.running) client.close()
    for (const pool of this.#pools) for (const client of pool.splice(0)) client.close()
    this.running.clear()
    this.#retries.length = 0
  }

  #continue(attempt: Attempt): void {
    const { client, job, target, beganTick } = attempt
    const requests = job.pipelines[attempt.pipeline]
    client.forget()
    if (requests !== undefined) {
      client.send(requests.join(''))
      return
    }
    this.running.delete(attempt)
    this.answered++
    this.slowestTicks = Math.max(this.slowestTicks, this.ticks - beganTick)
    const pool = this.#pools[target] as Client[]
    if (this.#plan.keepsConnections && pool.length < this.#plan.poolSize) pool.push(client)
    else client.close()
  }

  #fail(attempt: Attempt, reason: string): void {
    const { client, job } = attempt
    this.running.delete(attempt)
    client.close()
    this.failures++
    this.lastFailure = { tick: this.ticks, reason }
    if (job.retries-- > 0) this.#retries.push({ tick: this.ticks + this.#plan.backoffTicks, job })
  }
}
