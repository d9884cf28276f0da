// The thread that computes the checksum of a large file, while the main thread checks its values.
import { parentPort, workerData } from 'node:worker_threads'
import { checksumOfFile } from './open-file.ts'

const { descriptor, end } = workerData as { readonly descriptor: number; readonly end: number }
parentPort?.postMessage(checksumOfFile(descriptor, end))
