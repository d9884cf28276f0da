// Writes without await from a CommonJS module: node sync-writes.cjs <directory> exit|kill|loop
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
    let count = 0
    try {
      for (; count < 1e6; count++) space.putSync(`key ${count}`, 'value')
    } catch ({ code }) {
      writeSync(1, JSON.stringify({ code, count, bytesPerWrite: (heapBytes() - before) / count }))
    }
  }
}

open(directory, { memtableBytes: 1 << 20 }).then(programs[mode])
