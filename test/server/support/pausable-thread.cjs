// A preload with which a worker thread stands still from a message until the number in that message is 2.
'use strict'

const { parentPort } = require('node:worker_threads')

parentPort?.on('message', (state) => {
  Atomics.store(state, 0, 1)
  Atomics.wait(state, 0, 1)
})
