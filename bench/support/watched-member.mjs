// Loaded by `--import` into a process of `varve serve`, so that it tells its parent the gaps of its event loop.

import { isMainThread } from 'node:worker_threads'
import { answerParent } from './watched.mjs'

if (isMainThread) {
  answerParent({})
  // The channel must not keep a stopped server alive.
  process.channel.unref()
}
