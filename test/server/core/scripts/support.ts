// Servers and pieces of Lua for the tests of scripts.
import { defaultLimits } from '../../../../server/core/connection/limits.ts'
import type { HostRequest } from '../../../../server/core/lua/host.ts'
import type { Server, ServerOptions } from '../../../../server/start/server.ts'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

/** A script that begins with this needs more fuel than the main thread gives it. */
export const longPrefix = 'for _ = 1, 4e5 do end '
export const threads = [
  ['main', ''],
  ['worker', longPrefix]
] as const

export const library = (body: string, name = 'f'): string =>
  `#!lua name=of_${name}\nredis.register_function('${name}', function(keys, args) ${body} end)`

export function neverBusy(server: Server): void {
  server.view.scripts.busyAfterMs = 0
}

/** With VARVE_COMPILED=1, the tests of scripts compile each script from its first run. */
const scriptHotRuns = process.env['VARVE_COMPILED'] ? 1 : defaultLimits.scriptHotRuns

export async function start(options: Partial<ServerOptions> = {}) {
  const server = await served({
    store: await databaseStore(),
    ...options,
    limits: { scriptHotRuns, ...options.limits }
  })
  neverBusy(server)
  return { server, ask: await connectTo(server.address), other: await connectTo(server.address) }
}

export const eventually = { timeout: 120_000, interval: 5 }

export const wordsOf = (request: HostRequest): Buffer[] =>
  request.type === 'log' ? [Buffer.from('log')] : [request.name.buffer, ...request.args]
