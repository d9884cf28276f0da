// A server that tells its parent (watched-server.mjs) its processor time, its memory and the gaps of its event loop.

import { availableMemoryBytes } from '../../dist/lib/base/memory.js'
import { serve } from '../../dist/server/start/index.js'
import { GapWatch } from './gaps.mjs'

const server = await serve({ path: process.argv[2], port: 0 })
let watch
const answers = {
  usage: () => ({
    cpuUs: process.cpuUsage().user + process.cpuUsage().system,
    residentBytes: process.memoryUsage.rss(),
    residentBytesMax: 1024 * process.resourceUsage().maxRSS,
    availableBytes: availableMemoryBytes(),
    readBytes: 512 * process.resourceUsage().fsRead
  }),
  watch: () => {
    watch = new GapWatch()
    return {}
  },
  gaps: () => watch.stop()
}
process.on('message', async (question) => process.send(await answers[question]()))
process.on('disconnect', () => process.exit())
process.send({ port: server.port })
