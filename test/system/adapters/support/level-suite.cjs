// Runs the test suite of abstract-level, which needs tape, on databases in the directory that the argument names.
// With a second argument they are shared, and another process owns them. It is 'all', or 'some' for the
// parts that open few databases.
const assert = require('node:assert')
const { fork } = require('node:child_process')
const { once } = require('node:events')
const { join } = require('node:path')
const suite = require('abstract-level/test')
const test = require('tape')
const { VarveLevel } = require('varve/level')

// Small memtables make small log segments, so that the many databases take little disk space. The option cannot be
// given to the constructor, because the suite compares those options.
class SmallLevel extends VarveLevel {
  _open(options) {
    return super._open({ ...options, memtableBytes: 128 << 10 })
  }
}

const [root, parts] = process.argv.slice(2)
const owner = parts && fork(join(__dirname, 'level-owner.cjs'))
let answered = Promise.resolve()

function tellOwner(order, path) {
  answered = answered.then(() => {
    owner.send({ order, path })
    return once(owner, 'message')
  })
  return answered
}

class SharedLevel extends SmallLevel {
  async _open(options) {
    // The tests of these two options need a directory that no owner has created.
    const hasOwner = options.createIfMissing && !options.errorIfExists
    if (hasOwner) await tellOwner('open', this.location)
    await super._open({ ...options, shared: true, ownerTimeoutMs: 600_000 })
    if (hasOwner) assert.equal(this.database.stats().shared.ownerPid, owner.pid)
  }

  async _close() {
    await super._close()
    await tellOwner('close', this.location)
  }
}

if (owner) test.onFinish(() => owner.disconnect())
const Level = owner ? SharedLevel : SmallLevel
let databases = 0
const factory = (options) => new Level(join(root, String(databases++)), options)
if (parts === 'some') {
  const common = suite.common({ test, factory })
  const names = 'put del get get-many get-sync has has-many batch chained-batch iterator-range iterator-snapshot clear'
  for (const name of names.split(' ')) require(`abstract-level/test/${name}-test`).all(test, common)
} else suite({ test, factory })
