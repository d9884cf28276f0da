// A server that tells its parent (watched-server.mjs) its processor time, its memory and the gaps of its event loop.

import { availableMemoryBytes } from '../../dist/lib/base/memory.js'
import { serve } from '../../dist/server/start/index.js'
import { answerParent } from './watched.mjs'

const { port } = await serve({ ...JSON.parse(process.argv[2]), port: 0 })
const usage = () => ({
  cpuUs: process.cpuUsage().user + process.cpuUsage().system,
  residentBytes: process.memoryUsage.rss(),
  residentBytesMax: 1024 * process.resourceUsage().maxRSS,
  availableBytes: availableMemoryBytes(),
  readBytes: 512 * process.resourceUsage().fsRead
})
answerParent({ usage }, { port })
