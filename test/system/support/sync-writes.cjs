// Writes without await from a CommonJS module: node sync-writes.cjs <directory> exit|kill|loop|killed-loop
'use strict'
const { writeSync } = require('node:fs')
const { open } = require('varve')

const [directory, mode] = process.argv.slice(2)

class Users {
  constructor(db) {
    this.space = db.space('users', { valueEncoding: 'json' })
    this.space.index('email', 'email', { unique: true })
    this.space.putSync('ada', { email: 'ada@example.com' })
  }
}

const programs = {
  exit(db) {
    new Users(db)
    process.on('exit', (code) => db.putSync('exit', String(code), { sync: true }))
    db.put('large', 'x'.repeat(1 << 20))
    db.put('not awaited', '1')
    process.exit(3)
  },

  // After many synced puts the log holds its records in memory. Each synchronous write meets a running sync.
  async kill(db) {
    for (let i = 0; i < 60; i++) {
      const running = db.put(`async ${i}`, '1', { sync: true })
      await null
      db.putSync(`sync ${i}`, '1', { sync: i < 59 })
      if (i < 59) await running
    }
    process.kill(process.pid, 'SIGKILL')
  },

  // Prints how much the heap grows with each write.
  loop(db) {
    const space = db.space('new')
    const heapBytes = () => {
      globalThis.gc()
      return process.memoryUsage().heapUsed
    }
    const before = heapBytes()
    const count = 100_000
    for (let i = 0; i < count; i++) space.putSync(`key ${i}`, 'value')
    const { flushes } = db.stats().background
    writeSync(1, JSON.stringify({ count, flushes, bytesPerWrite: (heapBytes() - before) / count }))
  },

  // The kill comes between two steps of the sixth flush.
  'killed-loop'(db) {
    let [count, flushes] = [0, 0]
    db.on('flush', () => {
      if (++flushes < 6) return
      writeSync(1, String(count))
      process.kill(process.pid, 'SIGKILL')
    })
    for (; count < 100_000; count++) db.putSync(`key ${count}`, 'v'.repeat(1000))
  }
}

open(directory, { memtableBytes: 1 << 20 }).then(programs[mode])
