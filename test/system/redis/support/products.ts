// The real servers with which varve exchanges data. Redis 7.0 comes from Debian. The others are installed from
// conda-forge into .cache/ at their first use, unless REDIS_8 or VALKEY is the path of the server's program.
//
//   for (const product of products)
//     test.runIf(product.isThere())(product.name, async () => {
//       await using redis = await product.start()
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { CondaEnvironment } from '../../../../scripts/support/conda.mjs'
import { type Launch, launchRedis, type RedisOnPort } from '../../../server/support/redis-server.ts'
import { commandPath, skipUnless } from '../../../support/skip.ts'

export interface Product {
  readonly name: string
  /** Installs it if necessary. Reports a skip if it returns false. */
  isThere(): boolean
  /** The server allows DEBUG, and checks all that it loads or restores in depth. */
  start(launch?: Omit<Launch, 'program'>): Promise<RedisOnPort>
  /** The path of a program that comes with it, such as `redis-check-rdb`. */
  tool(name: string): string
}

const strict = ['--enable-debug-command', 'yes', '--sanitize-dump-payload', 'yes']

function product(name: string, skip: readonly [name: string, reason: string], find: () => string | undefined): Product {
  let found: { readonly path: string | undefined } | undefined
  const program = (): string => {
    found ??= { path: find() }
    return found.path ?? ''
  }
  return {
    name,
    isThere: () => skipUnless(skip[0], existsSync(program()), skip[1]),
    start: ({ options = [], ...launch } = {}) =>
      launchRedis({ ...launch, program: program(), options: [...strict, ...options] }),
    tool: (tool) => join(dirname(program()), tool)
  }
}

function fromConda(name: string, variable: string, program: string, version: string): Product {
  return product(name, [name, `needs micromamba, or the path of ${program} in ${variable}`], () => {
    if (process.env[variable]) return process.env[variable]
    const environment = new CondaEnvironment(`${program}-${version}`, [`${program}=${version}`])
    return environment.install() ? join(environment.directory, 'bin', program) : undefined
  })
}

export const redis7: Product = product('Redis 7.0', ['redis-server', 'needs the Debian package of this name'], () =>
  commandPath('redis-server')
)
export const redis8: Product = fromConda('Redis 8.8', 'REDIS_8', 'redis-server', '8.8')
export const valkey9: Product = fromConda('Valkey 9', 'VALKEY', 'valkey-server', '9')

export const products: readonly Product[] = [redis7, redis8, valkey9]
