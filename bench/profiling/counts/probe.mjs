// Is loaded into a server by `--import`, and counts what its main thread does between two questions of the parent.
// It knows only V8 and Node.js, so it fits every build of varve.

import { Session } from 'node:inspector/promises'
import { GCProfiler, getHeapStatistics } from 'node:v8'

let isCovered = false
let addonCalls = {}

// The functions of the addon are read-only, so the server gets a copy of its exports.
const { dlopen } = process
process.dlopen = (module, ...rest) => {
  dlopen(module, ...rest)
  const counting =
    (name, call) =>
    (...args) => {
      if (isCovered) addonCalls[name] = (addonCalls[name] ?? 0) + 1
      return call(...args)
    }
  module.exports = Object.fromEntries(
    Object.entries(module.exports).map(([name, call]) => [name, counting(name, call)])
  )
}

const collections = new GCProfiler()
const session = new Session()
let before

const answers = {
  beginBytes() {
    collections.start()
    before = getHeapStatistics()
  },

  /** The allocated bytes are the growth, and all that the garbage collector has freed meanwhile. */
  endBytes() {
    const after = getHeapStatistics()
    let heap = after.used_heap_size - before.used_heap_size
    let buffers = after.external_memory - before.external_memory
    for (const { beforeGC, afterGC } of collections.stop().statistics) {
      heap += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize
      buffers += beforeGC.heapStatistics.externalMemory - afterGC.heapStatistics.externalMemory
    }
    return { heap, buffers }
  },

  /** V8 discards all optimized code, and optimizes nothing from now on. */
  async beginCalls() {
    if (!isCovered) {
      session.connect()
      await session.post('Profiler.enable')
      await session.post('Profiler.startPreciseCoverage', { callCount: true })
      isCovered = true
    }
    await session.post('Profiler.takePreciseCoverage')
    addonCalls = {}
  },

  async endCalls() {
    const { result } = await session.post('Profiler.takePreciseCoverage')
    return { scripts: result.filter(({ url }) => url !== import.meta.url), addonCalls }
  }
}

process.on('message', async (question) => process.send((await answers[question]()) ?? null))
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
