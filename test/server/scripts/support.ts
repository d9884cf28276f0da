// Servers and pieces of Lua for the tests of scripts.
import { vi } from 'vitest'
import type { Server, ServerOptions } from '../../../server/server.ts'
import { connectTo } from '../support/ask.ts'
import { atEnd, databaseStore, served } from '../support/served.ts'

/** A script that begins with this needs more fuel than the main thread gives it. */
export const longPrefix = 'for _ = 1, 4e5 do end '
export const threads = [
  ['main', ''],
  ['worker', longPrefix]
] as const

export const library = (body: string, name = 'f'): string =>
  `#!lua name=of_${name}\nredis.register_function('${name}', function(keys, args) ${body} end)`

/** No script is stopped because the machine is busy. */
export const patient = { limits: { scriptMs: 3_600_000 } }

export function neverBusy(server: Server): void {
  server.view.scripts.busyAfterMs = 0
}

/** For this test, lifts the limit of 5 s on SCRIPT LOAD and FUNCTION LOAD, which a busy machine can reach. */
export function liftLoadTimeout(): void {
  const real = setTimeout
  const spy = vi
    .spyOn(globalThis, 'setTimeout')
    .mockImplementation((call, ms, ...args) => real(call, ms === 5_000 ? 3_600_000 : ms, ...args))
  atEnd(() => spy.mockRestore())
}

export async function start(options: Partial<ServerOptions> = {}) {
  const server = await served({ store: await databaseStore(), ...patient, ...options })
  neverBusy(server)
  return { server, ask: await connectTo(server.address), other: await connectTo(server.address) }
}

export const eventually = { timeout: 120_000, interval: 5 }
