// A Redis in this process with only strings, for the tests of `varve import <url>` and `varve doctor <url>`. It follows
// the rules of the version that it plays, refuses every command that is not listed here, and can be made to misbehave.
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { ReplyParser } from '../../../../server/base/protocol/resp-replies.ts'
import { Checksum } from '../../../../server/base/rdb/checksum.ts'

export interface MockKey {
  readonly database?: number
  readonly key: string
  readonly value: string
  readonly expiresAt?: number
}

/** Returns the reply as latin1 text, or undefined for the usual one. */
export type Handler = (args: readonly string[], socket: Socket) => string | undefined | Promise<string | undefined>

export interface MockOptions {
  /** 9 is Valkey. */
  readonly version?: 2.6 | 5 | 7 | 9
  readonly user?: string
  readonly password?: string
  readonly keys?: readonly MockKey[]
  /** Further lines of INFO, or other values for its fields. */
  readonly info?: Readonly<Record<string, string | number>>
  readonly isDiskless?: boolean
  /** Sends a snapshot in pieces of this size. */
  readonly pieceBytes?: number
  /** By the name of the command. */
  readonly on?: Readonly<Record<string, Handler>>
}

export interface MockRedis {
  readonly port: number
  readonly url: string
  /** All requests so far, with spaces between their words. */
  readonly requests: string[]
  [Symbol.dispose](): void
}

export const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`
export const list = (...replies: string[]): string => `*${replies.length}\r\n${replies.join('')}`
export const page = (cursor: number, ...keys: string[]): string => list(bulk(String(cursor)), list(...keys.map(bulk)))

export const forbidden: Handler = () => "-NOPERM this user has no permissions to run the 'it' command\r\n"
export const renamed: Handler = (args) =>
  `-ERR unknown command 'it', with args beginning with: ${args.map((arg) => `'${arg.slice(0, 128)}' `).join('')}\r\n`
export const closing: Handler = (_, socket) => {
  socket.end()
  return ''
}
export const silent: Handler = () => ''

/** Gives these replies, and then the usual ones. */
export const first =
  (...replies: string[]): Handler =>
  () =>
    replies.shift()

function withChecksum(text: string): string {
  const checksum = new Checksum()
  checksum.update(Buffer.from(text, 'latin1'))
  return text + checksum.digest().toString('latin1')
}

function stringOf(text: string): string {
  const length = Buffer.of(0x80, 0, 0, 0, 0)
  length.writeUInt32BE(text.length, 1)
  return length.toString('latin1') + text
}

export const payloadOf = (value: string, version = 10): string =>
  withChecksum(`\0${stringOf(value)}${String.fromCharCode(version, 0)}`)

export function rdbOf(keys: readonly MockKey[], header = 'REDIS0010'): string {
  const records = keys.map(({ database = 0, key, value, expiresAt }) => {
    const time = Buffer.alloc(8)
    time.writeBigInt64LE(BigInt(expiresAt ?? 0))
    const expiry = expiresAt === undefined ? '' : `\xfc${time.toString('latin1')}`
    return `\xfe${String.fromCharCode(database)}${expiry}\0${stringOf(key)}${stringOf(value)}`
  })
  return withChecksum(`${header}${records.join('')}\xff`)
}

export const mark = '0123456789abcdef0123456789abcdef01234567'
const rdbVersions = { 2.6: 6, 5: 9, 7: 10, 9: 80 }
const since = { PSYNC: 2.8, SCAN: 2.8, MEMORY: 4, ACL: 6, HELLO: 6, FUNCTION: 7, PEXPIRETIME: 7 }
const ok = '+OK\r\n'

class Client {
  readonly #options: MockOptions
  readonly #version: NonNullable<MockOptions['version']>
  readonly #socket: Socket
  readonly #wishes = new Set<string>()
  #isLoggedIn: boolean
  #database = 0

  constructor(options: MockOptions, socket: Socket) {
    this.#options = options
    this.#version = options.version ?? 7
    this.#socket = socket
    this.#isLoggedIn = options.password === undefined
  }

  async answer([name = '', ...args]: readonly string[], isPipelined: boolean): Promise<string | undefined> {
    if (!this.#isLoggedIn && name !== 'AUTH') {
      return this.#version < 2.8 ? '-ERR operation not permitted\r\n' : '-NOAUTH Authentication required.\r\n'
    }
    const own = await this.#options.on?.[name]?.(args, this.#socket)
    if (own !== undefined) return own
    if (this.#version < (since[name as keyof typeof since] ?? 0)) return renamed(args, this.#socket)
    if (name !== 'PSYNC' && name !== 'SYNC') return this.#usual(name, args) ?? renamed(args, this.#socket)
    if (isPipelined) return '-ERR SYNC and PSYNC are invalid with pending output\r\n'
    if (args.join(' ') !== (name === 'PSYNC' ? '? -1' : '')) return '-ERR wrong number of arguments\r\n'
    await this.#sendSnapshot(name === 'PSYNC' ? `\n\n+FULLRESYNC ${mark} 0\r\n` : '')
    return ''
  }

  #usual(name: string, args: readonly string[]): string | undefined {
    const keys = (this.#options.keys ?? []).filter(({ database = 0 }) => database === this.#database)
    const found = keys.find(({ key }) => key === args.at(-1))
    const expiry = (fromMs: number) => (found === undefined ? -2 : found.expiresAt ? found.expiresAt - fromMs : -1)
    const [from, end] = [Number(args[0]), Number(args[0]) + Number(args[2])]
    const replies: Record<string, () => string> = {
      AUTH: () => this.#logIn(args),
      PING: () => '+PONG\r\n',
      HELLO: () => list(bulk('mode'), bulk(String(this.#options.info?.['redis_mode'] ?? 'standalone'))),
      INFO: () => bulk(this.#info(args[0])),
      REPLCONF: () => this.#takeWish(args),
      READONLY: () => ok,
      SELECT: () => this.#select(from),
      SCAN: () => page(end < keys.length ? end : 0, ...keys.slice(from, end).map(({ key }) => key)),
      PTTL: () => `:${expiry(Date.now())}\r\n`,
      PEXPIRETIME: () => `:${expiry(0)}\r\n`,
      DUMP: () => (found ? bulk(payloadOf(found.value, rdbVersions[this.#version])) : '$-1\r\n'),
      FUNCTION: () => bulk(withChecksum(String.fromCharCode(rdbVersions[this.#version], 0))),
      TYPE: () => (found ? '+string\r\n' : '+none\r\n'),
      MEMORY: () => (found ? `:${found.value.length + 56}\r\n` : '$-1\r\n'),
      STRLEN: () => `:${found?.value.length ?? 0}\r\n`,
      CONFIG: () => list(bulk(args[1] ?? ''), bulk('')),
      ACL: () => list(bulk('default'))
    }
    return replies[name]?.()
  }

  #logIn(args: readonly string[]): string {
    const { user = 'default', password } = this.#options
    if (args.length > (this.#version < 6 ? 1 : 2)) return "-ERR wrong number of arguments for 'auth' command\r\n"
    if (password === undefined) return '-ERR Client sent AUTH, but no password is set\r\n'
    this.#isLoggedIn = args.at(-1) === password && (args.at(-2) ?? 'default') === user
    return this.#isLoggedIn ? ok : '-WRONGPASS invalid username-password pair or user is disabled.\r\n'
  }

  #select(database: number): string {
    const isThere = database < 16 || this.#options.keys?.some((key) => key.database === database)
    if (!isThere) return '-ERR DB index is out of range\r\n'
    this.#database = database
    return ok
  }

  #takeWish([name = '', value]: readonly string[]): string {
    if (this.#version < ({ capa: 2.8, 'rdb-only': 6.2, version: 8 }[name] ?? Number.POSITIVE_INFINITY)) {
      return `-ERR Unrecognized REPLCONF option: ${name}\r\n`
    }
    this.#wishes.add(`${name} ${value}`)
    return ok
  }

  #info(section: string | undefined): string {
    const counts: Record<string, number> = {}
    for (const { database = 0 } of this.#options.keys ?? []) counts[database] = (counts[database] ?? 0) + 1
    const fields = {
      redis_version: this.#version === 9 ? '7.2.4' : `${this.#version.toFixed(1)}.0`,
      ...(this.#version === 9 ? { valkey_version: '9.1.0', server_mode: 'standalone' } : { redis_mode: 'standalone' }),
      ...{ uptime_in_seconds: 864_000, loading: 0, role: 'master', maxmemory: 0, maxmemory_policy: 'noeviction' },
      ...Object.fromEntries(
        Object.entries(counts).map(([database, keys]) => [`db${database}`, `keys=${keys},expires=0`])
      ),
      cmdstat_get: 'calls=7,usec=9',
      ...this.#options.info
    }
    const shown = Object.entries(fields).filter(
      ([name]) => name.startsWith('cmdstat_') === (section === 'commandstats')
    )
    return `# Section\r\n${shown.map(([name, value]) => `${name}:${value}\r\n`).join('')}`
  }

  async #sendSnapshot(before: string): Promise<void> {
    const { keys = [], isDiskless, pieceBytes = 2 ** 16 } = this.#options
    const isValkey = this.#version === 9
    // Valkey fails in an older format as soon as a key does not fit it.
    if (isValkey && !this.#wishes.has('version 9.0.0')) return void this.#socket.end(before)
    const rdb = rdbOf(keys, isValkey ? 'VALKEY080' : `REDIS${String(rdbVersions[this.#version]).padStart(4, '0')}`)
    const framed =
      isDiskless && this.#wishes.has('capa eof') ? `$EOF:${mark}\r\n${rdb}${mark}` : `$${rdb.length}\r\n${rdb}`
    const isOnly = this.#wishes.has('rdb-only 1')
    const all = `${before}\n${framed}${isOnly ? '' : list(bulk('SET'), bulk('later'), bulk('1'))}`
    for (let at = 0; at < all.length && this.#socket.writable; at += pieceBytes) {
      this.#socket.write(all.slice(at, at + pieceBytes), 'latin1')
      await setImmediate()
    }
    if (isOnly) this.#socket.end()
  }
}

export async function mockRedis(options: MockOptions = {}): Promise<MockRedis> {
  const requests: string[] = []
  const sockets = new Set<Socket>()
  const serve = async (socket: Socket): Promise<void> => {
    const [client, parser] = [new Client(options, socket), new ReplyParser()]
    for await (const chunk of socket) {
      let replies = ''
      for (const request of parser.push(chunk) as Buffer[][]) {
        const words = request.map((word) => word.toString('latin1'))
        requests.push(words.join(' '))
        replies += await client.answer(words, replies !== '')
      }
      if (socket.writable) socket.write(replies, 'latin1')
    }
  }
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.add(socket.on('error', () => {}))
    serve(socket).catch(() => socket.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const stop = (): void => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
  return { port, url: `redis://127.0.0.1:${port}`, requests, [Symbol.dispose]: stop }
}

/** Two masters, each with half of the slots. The first does not know its own host. */
export async function mockCluster(one: MockOptions, other: MockOptions): Promise<readonly [MockRedis, MockRedis]> {
  const CLUSTER = () =>
    list(
      list(':0\r\n', ':8191\r\n', list(bulk(''), `:${nodes[0].port}\r\n`)),
      list(':8192\r\n', ':9000\r\n', list(bulk('127.0.0.1'), `:${nodes[1].port}\r\n`)),
      list(':9001\r\n', ':16383\r\n', list(bulk('127.0.0.1'), `:${nodes[1].port}\r\n`))
    )
  const start = (options: MockOptions) =>
    mockRedis({ ...options, info: { redis_mode: 'cluster', ...options.info }, on: { CLUSTER, ...options.on } })
  const nodes: readonly [MockRedis, MockRedis] = [await start(one), await start(other)]
  return nodes
}
