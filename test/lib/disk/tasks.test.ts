import { expect, test } from 'vitest'
import { Disk } from '../../../lib/disk/fs.ts'
import { afterwards, finish, resultOf, startTask, type Task, TaskQueue, withShortcut } from '../../../lib/disk/tasks.ts'
import { Machine } from '../support/machine.ts'

function setUp() {
  const machine = new Machine(1)
  const { fs, executor } = machine.environment()
  const disk = new Disk(fs, executor)
  const steps: string[] = []
  function* copy(name: string): Task<string> {
    yield disk.writeFile(`/${name}`, Buffer.from(name))
    steps.push(`${name} written`)
    const text = (yield* resultOf(disk.readFile(`/${name}`))).toString()
    steps.push(`${name} read`)
    return text
  }
  return { machine, disk, steps, copy }
}

test.each([0, 1, 2, 3])('each step runs once, if the event loop has run for %i turns before finish', async (turns) => {
  const { machine, steps, copy } = setUp()
  const queue = new TaskQueue()
  const [first, second] = [queue.add(copy('a')), afterwards(queue.add(copy('b')), () => steps.push('end'))]
  for (let left = turns; left > 0; left--) await machine.advance()
  expect(finish(second)).toBe(true)
  const all = ['a written', 'a read', 'b written', 'b read', 'end']
  expect(steps).toEqual(all)
  expect([await machine.run(Promise.all([first, second])), steps]).toEqual([['a', 'b'], all])
})

test('the error of a job reaches the task and its promise', async () => {
  const { disk } = setUp()
  const failing = startTask(resultOf(disk.readFile('/missing')))
  expect(finish(failing)).toBe(true)
  await expect(failing).rejects.toThrow('/missing')
})

test('finish stops at an ordinary promise and at a shortcut that refuses, and the event loop goes on', async () => {
  for (const waitOf of [() => Promise.resolve(), () => withShortcut(Promise.resolve(), () => false)]) {
    const { machine, steps, copy } = setUp()
    const task = startTask(
      (function* () {
        yield* copy('a')
        yield waitOf()
        return yield* copy('b')
      })()
    )
    expect([finish(task), steps]).toEqual([false, ['a written', 'a read']])
    expect(await machine.run(task)).toBe('b')
  }
})

test('a step cannot finish its own task', async () => {
  const { copy } = setUp()
  function* finishItself(): Task<boolean> {
    yield* copy('a')
    return finish(task)
  }
  const task = startTask(finishItself())
  expect([finish(task), await task]).toEqual([true, false])
})
