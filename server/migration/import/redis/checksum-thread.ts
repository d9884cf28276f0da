// The thread that computes the checksum of a large file, while the main thread checks its values.
import { parentPort, workerData } from 'node:worker_threads'
import { checksumOfFile, type FileSource, readerOf } from './open-file.ts'

const { source, end } = workerData as { readonly source: FileSource; readonly end: number }
parentPort?.postMessage(checksumOfFile(readerOf(source), end))
