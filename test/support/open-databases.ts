// Keeps track of the databases that run on real threads, by their executors. The functions of the addon are read-only, so
// this module puts a copy into the cache of `require`. It has to run before the library is loaded.
import { createRequire } from 'node:module'
import type native from '#native'

const require = createRequire(import.meta.url)
const addon: typeof native = require('#native')
const open = new Map<unknown, Error>()
const { threadExecutor, release } = addon

const watched = {
  ...addon,
  threadExecutor: (...args: Parameters<typeof threadExecutor>) => {
    const executor = threadExecutor(...args)
    open.set(executor, new Error('The database was opened here.'))
    return executor
  },
  release: (handle: native.Handle) => {
    open.delete(handle)
    release(handle)
  }
}
Object.assign(require.cache[require.resolve('#native')] as NodeJS.Module, { exports: watched })

/** Returns a stack trace for each database that is still open, and forgets these databases. */
export function takeOpenDatabases(): string[] {
  const stacks = [...open.values()].map((error) => String(error.stack))
  open.clear()
  return stacks
}
