// Reads all data of a server with ordinary commands, in a form that is the same for Redis, Valkey and varve.
import { createHash } from 'node:crypto'
import { type Target, Wire } from '../../../../server/tooling/connection/wire.ts'

/** A server on 127.0.0.1, unless it has a host. */
export type Reachable = Partial<Target> & { readonly port: number }

export const connectTo = ({ host = '127.0.0.1', port, user, password, tls, database }: Reachable): Promise<Wire> =>
  Wire.connect({ host, port, user, password, tls, database })

export interface KeyContent {
  readonly type: string
  /** Unix time in milliseconds, or -1. */
  readonly expiresAt: number
  readonly value: unknown
}

/** Bytes are latin1 text. Long texts are replaced by their start, length and hash, so that differences can be read. */
export interface Content {
  /** By the number of the database and the key, as in `3 user:1`. */
  readonly keys: Record<string, KeyContent>
  /** The code of each library, by its name. */
  readonly libraries: Record<string, string>
}

export interface ContentOptions {
  /** The default is 0 to 15. */
  readonly databases?: readonly number[]
  /** False leaves out when each consumer was last seen, which commands in an append-only file do not preserve. */
  readonly hasSeenTimes?: boolean
}

export async function contentOf(server: Reachable, options: ContentOptions = {}): Promise<Content> {
  const { databases = Array.from({ length: 16 }, (_, i) => i) } = options
  await using wire = await connectTo(server)
  const keys: Content['keys'] = {}
  for (const database of databases) {
    await wire.call('SELECT', database)
    const names = (await wire.call('KEYS', '*')) as Buffer[]
    const contents = await Promise.all(names.map((name) => keyContentOf(wire, name, options)))
    for (const [i, name] of names.entries()) keys[`${database} ${textOf(name)}`] = contents[i] as KeyContent
  }
  const libraries = ((await wire.call('FUNCTION', 'LIST', 'WITHCODE')) as unknown[]).map(fieldsOf)
  return {
    keys,
    libraries: Object.fromEntries(libraries.map((library) => [library['library_name'], `${library['library_code']}`]))
  }
}

/** Reads a key of the selected database. */
export async function keyContentOf(wire: Wire, key: Buffer, options: ContentOptions = {}): Promise<KeyContent> {
  const [type, expiresAt] = await Promise.all([wire.call('TYPE', key).then(String), wire.call('PEXPIRETIME', key)])
  return { type, expiresAt: Number(expiresAt), value: await valueIn(wire, key, type, options) }
}

async function valueIn(wire: Wire, key: Buffer, type: string, options: ContentOptions): Promise<unknown> {
  const texts = async (name: string, ...words: (string | number)[]): Promise<string[]> =>
    plain(await wire.call(name, key, ...words)) as string[]
  switch (type) {
    case 'none':
      return undefined
    case 'string':
      return texts('GET')
    case 'list':
      return texts('LRANGE', 0, -1)
    case 'set':
      return (await texts('SMEMBERS')).sort()
    case 'hash':
      return hashOf(wire, key)
    case 'zset':
      return pairsOf(await texts('ZRANGE', 0, -1, 'WITHSCORES')).map(([member, score]) => [member, scoreOf(score)])
    case 'stream':
      return streamOf(await wire.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0), options)
    default:
      throw new Error(`${textOf(key)} has the type ${type}, which Redis 7.0 lacks`)
  }
}

/** A field that expires has its time as a third item. */
async function hashOf(wire: Wire, key: Buffer): Promise<unknown> {
  const pairs = pairsOf((await wire.call('HGETALL', key)) as Buffer[])
  const asked = wire.request(['HPEXPIRETIME', key, 'FIELDS', pairs.length, ...pairs.map(([name]) => name)])
  const times = (await asked.catch((error: Error) => {
    if (/unknown command|has no expiry of hash fields/.test(error.message)) return []
    throw error
  })) as number[]
  const fields = pairs.map((pair, i) => [...pair.map(textOf), ...((times[i] ?? -1) === -1 ? [] : [`${times[i]}`])])
  return fields.sort(([a = ''], [b = '']) => (a < b ? -1 : 1))
}

/** The versions print a score with different digits. */
const scoreOf = (text: string): number => Number(text.replace('inf', 'Infinity'))

/** Leaves out the numbers of nodes, the lag, which each version derives differently, and what Redis 7.0 lacks. */
function streamOf(reply: unknown, { hasSeenTimes = true }: ContentOptions): unknown {
  const stream = fieldsOf(reply)
  const ofConsumer = ['name', 'pending', ...(hasSeenTimes ? ['seen-time'] : [])]
  const groups = (stream['groups'] as unknown[]).map(fieldsOf).map((group) => ({
    ...picked(group, ['name', 'last-delivered-id', 'entries-read', 'pending']),
    consumers: (group['consumers'] as unknown[]).map((consumer) => picked(fieldsOf(consumer), ofConsumer))
  }))
  const history = ['last-generated-id', 'max-deleted-entry-id', 'entries-added', 'recorded-first-entry-id']
  return { ...picked(stream, ['length', ...history, 'entries']), groups }
}

const picked = (fields: Record<string, unknown>, names: readonly string[]): Record<string, unknown> =>
  Object.fromEntries(names.map((name) => [name, plain(fields[name])]))

const fieldsOf = (reply: unknown): Record<string, unknown> => Object.fromEntries(pairsOf(reply as unknown[]))

const pairsOf = <Item>(items: readonly Item[]): [Item, Item][] =>
  Array.from({ length: items.length / 2 }, (_, i) => [items[2 * i] as Item, items[2 * i + 1] as Item])

const plain = (reply: unknown): unknown =>
  Array.isArray(reply) ? reply.map(plain) : Buffer.isBuffer(reply) ? textOf(reply) : reply

function textOf(bytes: Buffer): string {
  if (bytes.length <= 100) return bytes.toString('latin1')
  return `${bytes.toString('latin1', 0, 20)}… ${bytes.length} ${createHash('sha1').update(bytes).digest('hex')}`
}
