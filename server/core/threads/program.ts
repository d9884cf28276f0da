// The program of an I/O thread.
import { workerData } from 'node:worker_threads'
import type { ThreadData } from '../../base/net/threads/records.ts'
import { SocketHost } from '../../base/net/threads/socket-host.ts'
import type { Reading } from './shared.ts'
import { ThreadReads } from './thread-reads.ts'

const data = workerData as ThreadData<Reading>
const reads = data.reading && (await ThreadReads.attach(data.reading))
await SocketHost.run(data, reads)
await reads?.close()
process.exit()
