// Tests that the addon only keeps a process alive when it is asked to.
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const root = fileURLToPath(new URL('../..', import.meta.url))

const prelude = `
const native = require('#native')
const executor = native.threadExecutor(1, 1)
const fs = native.memoryFileSystem()
const engine = native.createEngine(executor, fs, 1 << 20)
native.setView(engine, native.createMemtable(engine, 1 << 20), [], [])
`

function run(script: string): Promise<{ code: number | null; output: string }> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, ['-e', prelude + script], { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] })
    let output = ''
    child.stdout.on('data', (chunk) => {
      output += chunk
    })
    child.on('close', (code) => resolve({ code, output }))
  })
}

test('an open, idle engine lets the process end', async () => {
  const script = `native.addReceiver(() => {}); console.log('idle')`
  expect(await run(script)).toEqual({ code: 0, output: 'idle\n' })
})

test('keepAlive(true) keeps the process alive until an outcome arrives, keepAlive(false) lets it end', async () => {
  const script = `
    const receiver = native.addReceiver(([job, error]) => {
      console.log('outcome', job, error)
      native.keepAlive(receiver, false)
    })
    native.keepAlive(receiver, true)
    native.makeDirectory(executor, fs, '/d')`
  expect(await run(script)).toEqual({ code: 0, output: 'outcome 1 undefined\n' })
})

test('the outcomes of many jobs are delivered with few wake-ups', async () => {
  const script = `
    let [wakeUps, parts] = [0, 0]
    const receiver = native.addReceiver((outcomes) => {
      wakeUps++
      parts += outcomes.length
      if (parts < 1500) return
      console.log(parts, wakeUps <= 3)
      native.keepAlive(receiver, false)
    })
    native.keepAlive(receiver, true)
    for (let i = 0; i < 500; i++) native.list(executor, fs, '/')
    // All jobs have begun when this ends, and at most one is still running.
    while (native.memoryCalls(fs) < 500);`
  expect(await run(script)).toEqual({ code: 0, output: '1500 true\n' })
})

test('process.exit ends cleanly while jobs and timers are pending', async () => {
  const script = `
    for (let i = 0; i < 1000; i++) native.writeFile(executor, fs, '/f' + i, Buffer.alloc(10000))
    for (let i = 0; i < 1000; i++) native.setTimer(i, true, () => {})
    native.setImmediate(() => process.exit(7))
    native.setImmediate(() => console.log('after the exit'))`
  expect(await run(script)).toEqual({ code: 7, output: '' })
})

test('an error in a receiver or a timer is an uncaught exception, and the others are still called', async () => {
  const script = `
    const receivers = []
    process.on('uncaughtException', (error) => console.log(error.message))
    const add = (receive) => {
      const receiver = native.addReceiver((outcomes) => {
        native.keepAlive(receiver, false)
        receive(outcomes)
      })
      native.keepAlive(receiver, true)
    }
    add(() => { throw new Error('from a receiver') })
    add(() => {
      console.log('the other one')
      native.setTimer(1, true, () => { throw new Error('from a timer') })
      native.setImmediate(() => { throw new Error('from a callback') })
    })
    native.list(executor, fs, '/')`
  expect(await run(script)).toEqual({
    code: 0,
    output: 'from a receiver\nthe other one\nfrom a callback\nfrom a timer\n'
  })
})

test('timers keep the process alive only if requested, and can be cancelled', async () => {
  const script = `
    const started = performance.now()
    native.setTimer(60_000, false, () => console.log('too late'))
    const cancelled = native.setTimer(60_000, true, () => console.log('cancelled'))
    native.setTimer(5, true, () => {
      console.log('rang', performance.now() - started >= 5)
      Promise.resolve().then(() => console.log('reaction'))
      process.nextTick(() => console.log('tick'))
      native.cancelTimer(cancelled)
    })`
  expect(await run(script)).toEqual({ code: 0, output: 'rang true\ntick\nreaction\n' })
})

test('a timer is never early, even in an event loop that does not sleep', async () => {
  const script = `
    let [left, early] = [100, 0]
    const turn = () => left > 0 ? setImmediate(turn) : console.log(early, 'early')
    const set = () => {
      // The timers start at different fractions of a millisecond.
      for (const until = native.nowMs() + (left % 10) / 10; native.nowMs() < until; );
      const started = native.nowMs()
      native.setTimer(2, true, () => {
        if (native.nowMs() - started < 2) early++
        if (--left > 0) set()
      })
    }
    set()
    turn()`
  expect(await run(script)).toEqual({ code: 0, output: '0 early\n' })
})

test('a receiver that does not wait is garbage-collected', async () => {
  const script = `
    require('node:v8').setFlagsFromString('--expose-gc')
    const collect = require('node:vm').runInNewContext('gc')
    let copies = 0
    const registry = new FinalizationRegistry(() => copies--)
    const load = () => {
      const copy = (outcomes) => outcomes.length
      copies++
      registry.register(copy)
      const receiver = native.addReceiver(copy)
      native.keepAlive(receiver, true)
      native.keepAlive(receiver, false)
      return receiver
    }
    let last = 0
    let rounds = 0
    const round = () => {
      for (let i = 0; i < 10; i++) last = load()
      collect()
      if (++rounds < 20) setImmediate(round)
      else setTimeout(() => console.log(copies <= 20, last <= 40), 20)
    }
    round()`
  expect(await run(script)).toEqual({ code: 0, output: 'true true\n' })
})
