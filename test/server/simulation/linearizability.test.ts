// Tests the linearizability checker with hand-made histories, and with random ones against a brute-force check that
// shares no code with it.
import { describe, expect, test } from 'vitest'
import { checkHistory, type HistoryOperation } from '../../../server/simulation/linearizability.ts'
import {
  type Call,
  type Cell,
  type CellsCall,
  type CellsReply,
  cellsModel,
  counterModel,
  execute,
  type Model,
  type Reply,
  registerModel,
  type Step,
  swapModel
} from '../../../server/simulation/models.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'

type CellOperation = HistoryOperation<Call, Reply>

// An operation with its times of call and return. Without `end` it has no reply.
function operation(call: Call, calledAt: number, end?: number, value: Cell = null, key = 'k') {
  const returned = end === undefined ? {} : { returned: { at: end, reply: { value } } }
  return { key, call, calledAt, ...returned } satisfies CellOperation
}
const put = (value: number) => ({ kind: 'put', value }) as const
const get = { kind: 'get' } as const
const add = (by: number) => ({ kind: 'add', by }) as const
const swap = (expected: Cell, value: number) => ({ kind: 'swap', expected, value }) as const

const verdictOf = (model: Model<Cell, Call, Reply>, history: CellOperation[]) => checkHistory(model, history).verdict

describe('registers', () => {
  const register = (...history: CellOperation[]) => verdictOf(registerModel, history)

  test('an empty history is linearizable', () => {
    expect(register()).toBe('linearizable')
  })

  test('reads see what was put before them', () => {
    expect(register(operation(get, 0, 1), operation(put(1), 2, 3), operation(get, 4, 5, 1))).toBe('linearizable')
    expect(register(operation(put(1), 0, 1), operation(get, 2, 3))).toBe('illegal')
    expect(register(operation(put(1), 0, 1), operation(put(2), 2, 3), operation(get, 4, 5, 1))).toBe('illegal')
    expect(register(operation(get, 0, 1, 7))).toBe('illegal')
  })

  test('a read during a put may return the old or the new value, but later reads must not go back', () => {
    const long = operation(put(1), 0, 10)
    expect(register(long, operation(get, 1, 2), operation(get, 3, 4, 1))).toBe('linearizable')
    expect(register(long, operation(get, 1, 2, 1), operation(get, 3, 4))).toBe('illegal')
    expect(register(long, operation(get, 1, 5, 1), operation(get, 3, 4))).toBe('linearizable')
  })

  test('calls and returns at one moment are concurrent', () => {
    expect(register(operation(put(1), 0, 1), operation(get, 1, 2))).toBe('linearizable')
  })

  test('a put without a reply takes effect at any later moment, or never', () => {
    const lost = operation(put(1), 0)
    expect(register(lost, operation(get, 5, 6))).toBe('linearizable')
    expect(register(lost, operation(get, 5, 6), operation(get, 7, 8, 1))).toBe('linearizable')
    expect(register(lost, operation(put(2), 1, 2), operation(get, 3, 4, 2), operation(get, 5, 6, 1))).toBe(
      'linearizable'
    )
    expect(register(lost, operation(get, 1, 2, 1), operation(get, 3, 4))).toBe('illegal')
    expect(register(operation(get, 0, 1, 1), operation(put(1), 2))).toBe('illegal')
    const twice = [operation(put(2), 1, 2), operation(get, 3, 4, 1), operation(put(3), 5, 6), operation(get, 7, 8, 1)]
    expect(register(lost, ...twice)).toBe('illegal')
  })

  test('keys are checked independently, and the verdict names the illegal one', () => {
    const history = [
      operation(put(1), 0, 1, null, 'a'),
      operation(get, 2, 3, null, 'b'),
      operation(put(9), 4, 5, null, 'b'),
      operation(get, 6, 7, null, 'b')
    ]
    expect(checkHistory(registerModel, history)).toMatchObject({ verdict: 'illegal', key: 'b', placed: 2 })
    expect(register(...history.slice(0, 3))).toBe('linearizable')
  })
})

describe('counters', () => {
  const counter = (...history: CellOperation[]) => verdictOf(counterModel, history)

  test('every addition counts once', () => {
    expect(counter(operation(add(1), 0, 5, 3), operation(add(2), 1, 4, 2))).toBe('linearizable')
    expect(counter(operation(add(1), 0, 5, 1), operation(add(2), 1, 4, 2))).toBe('illegal')
    expect(counter(operation(add(1), 0, 1, 1), operation(get, 2, 3, 2))).toBe('illegal')
    expect(counter(operation(add(1), 0), operation(get, 2, 3, 1), operation(get, 4, 5, 2))).toBe('illegal')
  })
})

describe('compare and swap', () => {
  const swaps = (...history: CellOperation[]) => verdictOf(swapModel, history)

  test('one of two swaps from the same value wins', () => {
    const both = (first: Cell, second: Cell) =>
      swaps(operation(put(1), 0, 1), operation(swap(1, 2), 2, 5, first), operation(swap(1, 3), 3, 4, second))
    expect(both(1, 0)).toBe('linearizable')
    expect(both(0, 1)).toBe('linearizable')
    expect(both(1, 1)).toBe('illegal')
    expect(both(0, 0)).toBe('illegal')
  })

  test('a swap without a reply may have failed', () => {
    expect(swaps(operation(swap(null, 2), 0), operation(get, 1, 2), operation(get, 3, 4, 2))).toBe('linearizable')
    expect(swaps(operation(swap(5, 2), 0), operation(get, 1, 2, 2))).toBe('illegal')
  })
})

test('a key may have more operations than the call stack has frames', () => {
  const puts = Array.from({ length: 15_000 }, (_, i) => operation(put(i), 2 * i, 2 * i + 1))
  expect(verdictOf(registerModel, [...puts, operation(get, 30_000, 30_001, 14_999)])).toBe('linearizable')
  expect(verdictOf(registerModel, [...puts, operation(get, 30_000, 30_001, 14_998)])).toBe('illegal')
})

test('a search that takes too long is undecided, not legal', () => {
  const history = [operation(put(1), 0, 9), operation(put(2), 0, 9), operation(get, 10, 11, 3)]
  expect(checkHistory(registerModel, history, 3).verdict).toBe('undecided')
  expect(checkHistory(registerModel, history).verdict).toBe('illegal')
})

test('many operations without a reply do not make the search slow', () => {
  const history: CellOperation[] = []
  for (let i = 0; i < 200; i++) {
    history.push(operation(put(i), 10 * i))
    if (i % 4 === 0) history.push(operation(put(1000 + i), 10 * i + 1, 10 * i + 2))
    history.push(operation(get, 10 * i + 3, 10 * i + 4, 1000 + (i - (i % 4))))
  }
  const verdict = checkHistory(registerModel, history)
  expect(verdict.verdict).toBe('linearizable')
  expect(verdict.steps).toBeLessThan(5_000)
})

// The brute-force check: tries every order of every selection of operations. It shares no data structure, memoization
// or search order with the checker.
function isLegalByForce(model: Model<Cell, Call, Reply>, history: readonly CellOperation[]): boolean {
  const precedes = (a: CellOperation, b: CellOperation) => a.returned !== undefined && a.returned.at < b.calledAt
  const extend = (order: readonly CellOperation[]): boolean => {
    let state: Cell | undefined = model.initial
    for (const { call, returned } of order) {
      state = model.step(state, call, returned?.reply)
      if (state === undefined) return false
    }
    const rest = history.filter((candidate) => !order.includes(candidate))
    if (rest.every(({ returned }) => returned === undefined)) return true
    return rest.some(
      (candidate) => !order.some((earlier) => precedes(candidate, earlier)) && extend([...order, candidate])
    )
  }
  return extend([])
}

// Makes the history of a real object, with some wrong replies: about half of the histories are illegal.
function randomHistory(random: () => number, model: Model<Cell, Call, Reply>): CellOperation[] {
  const { below, oneOf } = drawsOf(random)
  const bends = random() < 0.6 ? 0.25 : 0
  const losses = oneOf([0, 0.2, 0.6])
  const count = 2 + below(5)
  const drafts = Array.from({ length: count }, () => {
    const calledAt = below(2 * count)
    return { calledAt, end: calledAt + 1 + below(count), point: random() }
  })
  // Each operation takes effect at a random moment between its call and its return.
  drafts.sort((a, b) => a.calledAt + a.point * (a.end - a.calledAt) - (b.calledAt + b.point * (b.end - b.calledAt)))
  let state: Cell = null
  return drafts.map(({ calledAt, end }) => {
    const kind = oneOf(
      model === counterModel ? ['add', 'get'] : model === swapModel ? ['put', 'get', 'swap'] : ['put', 'get']
    )
    const value = 1 + below(3)
    const call = (
      kind === 'get'
        ? get
        : kind === 'add'
          ? add(value)
          : kind === 'put'
            ? put(value)
            : swap(oneOf([null, 1, 2, 3]), value)
    ) as Call
    const isLost = random() < losses
    const after = isLost && random() < 0.5 ? { state, reply: { value: null } } : execute(state, call)
    state = after.state
    if (isLost) return operation(call, calledAt)
    const bent = random() < bends ? oneOf([null, 0, 1, 2, 3]) : after.reply.value
    return operation(call, calledAt, end, bent)
  })
}

test('the checker agrees with brute force on random histories', () => {
  const count = campaign('linearizability', { short: 12_000, long: 200_000, instrumented: 10_000 })
  const random = randomOf(seedOf('linearizability'))
  const models = [registerModel, counterModel, swapModel]
  let legal = 0
  for (let i = 0; i < count; i++) {
    const model = models[i % models.length] ?? registerModel
    const history = randomHistory(random, model)
    const expected = isLegalByForce(model, history)
    if (expected) legal++
    const { verdict } = checkHistory(model, history)
    if ((verdict === 'linearizable') !== expected) expect({ model: model.name, history, verdict, expected }).toBeNull()
  }
  expect(legal).toBeGreaterThan(count / 5)
  expect(count - legal).toBeGreaterThan(count / 5)
  report('linearizability', { histories: count, legal, illegal: count - legal })
})

describe('the model of transactions', () => {
  type Told = readonly [call: CellsCall, reply?: CellsReply]
  const run = (...steps: Step[]): CellsCall => ({ kind: 'run', steps })
  const set = { name: 'SET', cell: 0, value: 5 } as const
  const del = { name: 'DEL', cell: 0 } as const
  const watch: Told = [{ kind: 'watch', watch: 1, cells: [0] }, []]
  const exec: CellsCall = { kind: 'run', watch: 1, steps: [{ name: 'INCR', cell: 1 }] }
  const read = run({ name: 'GET', cell: 0 }, { name: 'GET', cell: 1 })

  /** The operations follow each other. */
  function verdictOf(told: readonly Told[], abortsFreely = false): string {
    const history = told.map(([call, reply], i) => ({
      key: 'k',
      call,
      calledAt: 2 * i,
      ...(reply === undefined ? {} : { returned: { at: 2 * i + 1, reply } })
    }))
    return checkHistory(cellsModel(2, abortsFreely), history).verdict
  }

  test('EXEC must abort after a key was created and deleted', () => {
    const blink: Told = [run(set, del), [null, 1]]
    expect(verdictOf([watch, blink, [exec, [1]]], true)).toBe('illegal')
    expect(verdictOf([watch, blink, [exec, 'aborted']])).toBe('linearizable')
    expect(verdictOf([blink, watch, [exec, [1]]])).toBe('linearizable')
  })

  test('without a write, EXEC aborts only if the model allows it', () => {
    const told: Told[] = [watch, [run(del), [0]], [exec, 'aborted']]
    expect([verdictOf(told), verdictOf(told, true)]).toEqual(['illegal', 'linearizable'])
  })

  test('a transaction without a reply takes effect as a whole or not at all, and obeys its watch', () => {
    const lost: Told = [run(set, { name: 'COPY', cell: 0, to: 1 })]
    const verdicts = [
      [5, 5],
      [null, null],
      [5, null]
    ].map((seen) => verdictOf([lost, [read, seen]]))
    expect(verdicts).toEqual(['linearizable', 'linearizable', 'illegal'])
    expect(verdictOf([watch, [run(set), [null]], [exec], [read, [5, 1]]])).toBe('illegal')
  })
})
