// The program of an I/O thread.
import { workerData } from 'node:worker_threads'
import { version } from '../../base/config/version.ts'
import type { ThreadData } from '../../base/net/threads/records.ts'
import { SocketHost } from '../../base/net/threads/socket-host.ts'
import type { Reading } from './shared.ts'
import { ThreadReads } from './thread-reads.ts'

const data = workerData as ThreadData<Reading>
if (version() !== data.version)
  throw new Error(`The server runs varve ${data.version}, but ${version()} has been installed since. Restart it.`)
const reads = data.reading && (await ThreadReads.attach(data.reading))
await SocketHost.run(data, reads)
await reads?.close()
process.exit()
