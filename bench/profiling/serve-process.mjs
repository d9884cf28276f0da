// Starts and closes servers one after the other, and prints the figures of serve.mjs as JSON.

import { createHook } from 'node:async_hooks'
import { existsSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { Redis } from 'ioredis'

const beganMs = performance.now()
const { serve } = await import('../../dist/server/start/index.js')
const importMs = performance.now() - beganMs
const answersMs = []
let firstCpuMs

/** Every tenth server also has a port, and a script that needs the worker thread. */
async function useServer(i) {
  const isFull = i % 10 === 1
  const [calledMs, cpuBefore] = [performance.now(), process.cpuUsage()]
  const server = await serve({ temporary: true, port: isFull ? 0 : undefined })
  const redis = new Redis(isFull ? server.url : server.connection)
  await redis.set('key', 'value')
  answersMs.push(performance.now() - calledMs)
  const { user, system } = process.cpuUsage(cpuBefore)
  firstCpuMs ??= (user + system) / 1000
  if (isFull) {
    await (await server.client()).call(['EVAL', 'for i = 1, 3e6 do end', 0])
    await redis.quit()
  }
  await server.close()
}

const countOf = (path) => (existsSync(path) ? readdirSync(path).length : 0)
const timers = new Set()
const hook = createHook({
  init: (id, type) => type === 'Timeout' && timers.add(id),
  destroy: (id) => timers.delete(id)
})

async function held() {
  // Node.js reports the end of a handle in a later turn.
  for (let i = 0; i < 5; i++) await setImmediate()
  return {
    threads: countOf('/proc/self/task'),
    descriptors: countOf('/proc/self/fd'),
    handles: process.getActiveResourcesInfo().length,
    timers: timers.size
  }
}

// The pipes of the standard streams become handles at their first use.
for (const stream of [process.stdout, process.stderr]) stream.write('')
const { handles } = await held()
const count = Number(process.argv[2])
// The first two servers start what Node.js and the addon keep for the whole process, such as the pool of libuv.
for (let i = 0; i < Math.min(count, 2); i++) await useServer(i)
hook.enable()
const before = await held()
for (let i = 2; i < count; i++) await useServer(i)
const after = await held()
const grown = Object.entries(after).map(([name, value]) => [name, value - before[name]])
const left = { files: countOf(tmpdir()), ...Object.fromEntries(grown), handles: after.handles - handles }
console.log(JSON.stringify({ importMs, firstCpuMs, answersMs, left }))
