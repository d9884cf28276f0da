// Plan: what a seed chooses for a run of the recovery campaign (run.ts).
import { drawsOf, randomOf } from '../../../support/random.mjs'

/**
 * The jobs of clients. A job is a list of pipelines, each sent after the replies to the one before. `;` separates
 * requests, and `#` stands for the number of a key.
 */
export const jobs = {
  get: ['GET text#'],
  reads: ['MGET text# count#; HGETALL hash#; LLEN list#'],
  scan: ['SCAN 0 COUNT 2'],
  set: ['SET text# value'],
  counter: ['INCR count#; EXPIRE count# 3600'],
  queue: ['SADD queues list#; LPUSH list# job; LTRIM list# 0 3'],
  cache: ['GET text#', 'SET text# value EX 3600'],
  'write and read': ['HINCRBY hash# field 1; HGET hash# field'],
  'reads between writes': ['INCR count#; GET text#; INCR count#'],
  message: ['SET text# value; PUBLISH channel# changed'],
  transaction: ['MULTI; INCR count#; HSET hash# name value; EXEC'],
  watch: ['WATCH text#; GET text#', 'MULTI; SET text# value; EXEC'],
  script: ["EVAL return(redis.call('INCR',KEYS[1])) 1 count#"]
} as const

type JobName = keyof typeof jobs
export type Kind = 'server' | 'cluster'

const names = Object.keys(jobs) as JobName[]
const writing = names.slice(names.indexOf('set'))
const ofServer = ['slow sync', 'stalled read', 'long script', 'burst of connections'] as const
export const disturbancesOf = { server: ofServer, cluster: [...ofServer, 'change of leader'] } as const
export type Disturbance = (typeof disturbancesOf.cluster)[number]

export type Plan = Readonly<ReturnType<typeof planOf>>

/** Consecutive seeds take the disturbances in turn. */
export function planOf(kind: Kind, seed: number) {
  const { below, oneOf } = drawsOf(randomOf(seed))
  const durability = kind === 'cluster' ? 'sync' : oneOf(['sync', 'sync', 'sync', 'sync', 'interval', 'os'] as const)
  const syncTicks = oneOf([2, 3, 4])
  const poolSize = durability === 'sync' ? 8 + below(9) : 2 + below(3)
  return {
    seed,
    disturbance: disturbancesOf[kind][seed % disturbancesOf[kind].length] as Disturbance,
    durability,
    syncTicks,
    /** The number of connections with which the capacity is measured. */
    poolSize,
    connectionsMax: oneOf([5 * poolSize, 250, 1_000]),
    /** The indexes of the servers that have clients. The first server leads at the start. */
    targets: kind === 'server' ? [0] : oneOf([[0], [1], [1, 2], [0, 1, 2]]),
    jobs: [oneOf(writing), ...Array.from({ length: below(4) }, () => oneOf(names))],
    keyCount: oneOf([1, 1, 4, 100]),
    keepsConnections: below(4) > 0,
    timeoutMsMin: oneOf([500, 1_000, 1_500]),
    retries: 1 + below(3),
    backoffTicks: oneOf([1, 4, 20]),
    /** A few disturbances outlast the server's limits of five seconds. */
    lengthMsMin: oneOf([2_000, 2_000, 2_000, 3_000, 7_000])
  }
}
