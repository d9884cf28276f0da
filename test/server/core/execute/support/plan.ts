// The plan of a seed: its features, connections, keys and first data. pipelines.ts draws the requests of its rounds.
import type { ServerOptions } from '../../../../../server/start/server.ts'
import { type Random, randomOf } from '../../../support/random.ts'
import type { Words } from './client.ts'
import { type Type, types } from './templates.ts'

const allFeatures = [
  'cold keys',
  'failures',
  'long requests',
  'transactions',
  'scripts',
  'waiters',
  'indexes',
  'expiry',
  'eviction',
  'databases',
  'users',
  'RESP3',
  'sessions',
  'tracking',
  'notifications',
  'monitor',
  'closes',
  'cursors',
  'slow reads'
] as const
export type Feature = (typeof allFeatures)[number]

/** The clock moves this far before each round. */
export const roundMs = 2_000

export interface Connection {
  readonly version: 2 | 3
  /** Its user has only the keys that begin with `a:`. */
  readonly isRestricted: boolean
  /** The options of CLIENT TRACKING ON. */
  readonly tracking: Words | undefined
  readonly hasSession: boolean
}

export interface Plan {
  readonly seed: number
  readonly features: ReadonlySet<Feature>
  readonly connections: readonly Connection[]
  readonly types: readonly Type[]
  readonly databases: readonly number[]
  readonly keyspaceEvents: string
  readonly limits: NonNullable<ServerOptions['limits']>
  /** The requests that store the first data. */
  readonly first: readonly Words[]
}

export interface Request {
  readonly words: Words
  /** It repeats a write of a client session, so it must not run. */
  readonly isRepeat?: true
}

export interface Pipeline {
  readonly connection: number
  readonly requests: readonly Request[]
  /** The turn of the round in which it is sent. */
  readonly turn: number
  /** This percentage of its bytes is sent in that turn, and the rest in the next. */
  readonly percent: number
  /** The client then ends its side, and connects again for the next round. */
  readonly closes: boolean
}

export interface Round {
  /** At most one for each connection. */
  readonly pipelines: readonly Pipeline[]
  readonly coldPercent: number
  /** A read of the disk takes up to so many turns. */
  readonly readTurnsMax: number
  readonly evictions: readonly { readonly name: string; readonly database: number; readonly keys: Words }[]
  /** By the name of a write of the server itself: it enters the store's queue after so many other decisions. */
  readonly releases: ReadonlyMap<string, number>
}

export const chance = (random: Random, percent: number): boolean => random.below(100) < percent

export const keysOf = (type: Type): string[] => [`a:${type}:0`, `a:${type}:1`, `b:${type}:2`]

/** A request that gives a collection so many members. It is packed into its head up to a size of 128. */
export function fillOf(type: Type, key: string, size: number): Words | undefined {
  const all = (item: (i: number) => string[]): string[] => Array.from({ length: size }, (_, i) => item(i)).flat()
  if (type === 'hash') return ['HSET', key, ...all((i) => [`m${i}`, String(i)])]
  if (type === 'set') return ['SADD', key, ...all((i) => [`m${i}`])]
  if (type === 'sortedSet') return ['ZADD', key, ...all((i) => [String(i % 9), `m${i}`])]
  if (type === 'list') return ['RPUSH', key, ...all((i) => [String(i)])]
  return undefined
}

/** A sliced commit of over 2 000 writes is reported after it is visible, so trace.ts could not place it. */
export const sizes = [3, 127, 135, 135, 250] as const

function connectionOf(random: Random, features: ReadonlySet<Feature>): Connection {
  const isWith = (feature: Feature, percent: number): boolean => features.has(feature) && chance(random, percent)
  const tracking = isWith('tracking', 35)
    ? random.pick([[], [], ['NOLOOP'], ['BCAST'], ['BCAST', 'NOLOOP']])
    : undefined
  return {
    version: tracking !== undefined || isWith('RESP3', 50) ? 3 : 2,
    isRestricted: isWith('users', 40),
    tracking,
    hasSession: isWith('sessions', 40)
  }
}

function firstRequestsOf(random: Random, { features, types, databases }: Omit<Plan, 'first'>): Words[] {
  const first: Words[] = []
  for (const database of databases.toReversed()) {
    first.push(['SELECT', String(database)])
    // Database 1 has none, so that SWAPDB gives the keys of a database an index or takes it away.
    if (features.has('indexes') && database !== 1)
      first.push('VARVE.INDEX CREATE email UNIQUE HASHES'.split(' '), 'VARVE.INDEX CREATE city HASHES'.split(' '))
    for (const type of types) {
      for (const key of keysOf(type)) {
        const fill = fillOf(type, key, random.pick(sizes))
        if (fill === undefined || !chance(random, database === 0 ? 75 : 20)) continue
        first.push(fill)
        if (!features.has('expiry')) continue
        const ms = String(roundMs * random.pick([0.5, 1.5]))
        if (type === 'hash') first.push(['HPEXPIRE', key, ms, 'FIELDS', '2', 'm0', `m${1 + random.below(3)}`])
        if (chance(random, 25)) first.push(['PEXPIRE', key, ms])
      }
    }
  }
  if (features.has('cursors')) first.push(['MSET', 'a:0', '0', 'a:1', '1'])
  return first
}

export function planOf(seed: number): Plan {
  const random = randomOf(seed)
  // Some seeds have no feature at all, and some nearly all.
  const percent = random.pick([0, 10, 25, 25, 40, 40, 40, 60, 60, 85])
  const features = new Set(allFeatures.filter(() => chance(random, percent)))
  const used = new Set<Type>(Array.from({ length: 1 + random.below(3) }, () => random.pick(types.slice(0, 6))))
  if (features.has('expiry') && chance(random, 50)) used.add('hash')
  if (features.has('waiters')) used.add('queue')
  if (features.has('indexes')) used.add('document')
  const plan = {
    seed,
    features,
    connections: Array.from({ length: random.pick([2, 3, 4, 6, 8, 12]) }, () => connectionOf(random, features)),
    types: [...used],
    databases: features.has('databases') ? [0, 1, 2] : [0],
    // Without `$`, `g` and `m`, plain SETs and GETs stay on the fast path.
    keyspaceEvents: features.has('notifications') ? random.pick(['EA', 'KEA', 'EAm', 'EAnoc', 'Ehlszte']) : '',
    limits: { scriptHotRuns: random.pick([0, 2, 10]) }
  }
  return { ...plan, first: firstRequestsOf(random, plan) }
}
