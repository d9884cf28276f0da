// Tests that turns serve sessions in order, release their output at the end, and stop when they take too long.
import { expect, test } from 'vitest'
import { type HeldOutput, type Servable, turn } from '../../../../server/base/net/turn.ts'

const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

function recorder() {
  const seen: string[] = []
  const session = (name: string, work = () => {}): Servable => ({
    serve() {
      seen.push(name)
      work()
    }
  })
  const held = (name: string): HeldOutput => ({ release: () => void seen.push(`release ${name}`) })
  return { seen, session, held }
}

test('all sessions are served before output is released, and atEnd callbacks come last', async () => {
  const { seen, session, held } = recorder()
  const writes = (name: string) =>
    session(name, () => {
      turn.atEnd(() => void seen.push(`end ${name}`))
      turn.hold(held(name))
    })
  turn.serve(writes('a'))
  turn.serve(writes('b'))
  expect(seen).toEqual([])
  await nextTurn()
  expect(seen).toEqual(['a', 'b', 'release a', 'release b', 'end a', 'end b'])
})

test('serveTogether serves within the call, after the sessions that already waited', async () => {
  const { seen, session } = recorder()
  turn.serve(session('a'))
  turn.serveTogether(() => {
    turn.serve(session('b'))
    expect(seen).toEqual([])
  })
  expect(seen.splice(0)).toEqual(['a', 'b'])
  // Within a turn, it schedules the sessions for the next one.
  turn.serveTogether(() => turn.serve(session('c', () => turn.serveTogether(() => turn.serve(session('d'))))))
  expect(seen).toEqual(['c'])
  await nextTurn()
  await nextTurn()
  expect(seen).toEqual(['c', 'd'])
  const bring = () => {
    turn.serve(session('e'))
    throw new Error('and nothing more')
  }
  expect(() => turn.serveTogether(bring)).toThrow('and nothing more')
  expect(seen.at(-1)).toBe('e')
})

test('gathered work runs after the last connection, and before the output and the end of the turn', async () => {
  const { seen, session, held } = recorder()
  const gathers = () => {
    turn.atEnd(() => void seen.push('end'))
    turn.hold(held('a'))
    turn.whenServed(() => void seen.push(`gathered, serving: ${turn.isServing}`))
  }
  turn.serve(session('a', gathers))
  turn.serve(session('b'))
  await nextTurn()
  expect(seen).toEqual(['a', 'b', 'gathered, serving: false', 'release a', 'end'])
  expect(() => turn.whenServed(() => {})).toThrow('no turn is serving')
})

test('output outside a turn is released after the present callback', async () => {
  const { seen, held } = recorder()
  const send = (name: string) => {
    seen.push(name)
    turn.hold(held(name))
  }
  await Promise.all([Promise.resolve().then(() => send('a')), Promise.resolve().then(() => send('b'))])
  await nextTurn()
  expect(seen).toEqual(['a', 'b', 'release a', 'release b'])
})

test('sessions that a long turn did not reach come first in the next one', async () => {
  const { seen, session } = recorder()
  const long = session('long', () => {
    const until = performance.now() + 20
    while (performance.now() < until);
    turn.serve(session('new'))
  })
  turn.serve(long)
  for (let i = 1; i < 10; i++) turn.serve(session(`${i}`))
  await nextTurn()
  expect(seen).toEqual(['long', '1', '2', '3', '4', '5', '6', '7'])
  await nextTurn()
  expect(seen.slice(8)).toEqual(['8', '9', 'new'])
})
