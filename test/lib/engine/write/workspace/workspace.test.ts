// Compares workspaces, and the write sets below them, with a plain model in random runs.
import { expect, test } from 'vitest'
import { rangeAfter } from '../../../../../lib/base/key-ranges.ts'
import {
  CacheMiss,
  type PageRange,
  type Pair,
  putFlags,
  type Range,
  type Source
} from '../../../../../lib/base/source.ts'
import { type Savepoint, Workspace } from '../../../../../lib/engine/write/workspace/workspace.ts'
import { type Write, WriteSet } from '../../../../../lib/engine/write/workspace/write-set.ts'
import { ProposedWrites } from '../../../../../server/cluster/member/writes/proposed-writes.ts'
import { bytesOf as sizeOf } from '../../../../../server/core/store/decisions.ts'
import { type Random, randomOf } from '../../../../server/support/random.ts'
import { campaign, seedOf } from '../../../../support/campaign.ts'

type Model = Map<string, { readonly value: string; readonly expiresAt: number | undefined }>[]

const seed = seedOf('workspace')
const nowMs = 1_000
const spaces = [0, 1, 2]
const names = ['', '\0', 'a', 'a\0', 'a\0\0', 'ab', 'b', 'c', 'd', 'e', 'f', 'g', '\xff', '\xff\xff']
const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1')
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const copyOf = (model: Model): Model => model.map((space) => new Map(space))

function keysOf(model: Model, space: number, { gte, lt, reverse }: PageRange): string[] {
  const keys = [...(model[space]?.keys() ?? [])].sort()
  if (reverse === true) keys.reverse()
  return keys.filter((key) => (gte === undefined || key >= textOf(gte)) && (lt === undefined || key < textOf(lt)))
}

function apply(model: Model, write: Write): void {
  const space = model[write.space] as Model[number]
  if (write.type === 'put') space.set(textOf(write.key), { value: textOf(write.value), expiresAt: write.expiresAt })
  else if (write.type === 'deleteRange') for (const key of keysOf(model, write.space, write.range)) space.delete(key)
  else if (write.type === 'del' && write.expiredAt === undefined) space.delete(textOf(write.key))
}

/** Its pages end early at random, as those of a database do. */
function sourceOf(model: Model, random: Random): Source {
  const get = (space: number, key: Uint8Array) => {
    const entry = model[space]?.get(textOf(key))
    return entry && { value: bytesOf(entry.value), sequence: 1, expiresAt: entry.expiresAt }
  }
  const page: Source['page'] = (space, range, { entriesMax, bytesMax }) => {
    const keys = keysOf(model, space, range).map(bytesOf)
    let bytes = 0
    const taken = keys.slice(0, 1 + random.below(entriesMax)).filter((key) => {
      const fits = bytes < bytesMax
      bytes += key.length + (range.values === false ? 0 : (get(space, key)?.value.length ?? 0))
      return fits
    })
    const entries = taken.map(
      (key): Pair => [key, range.values === false ? bytesOf('') : (get(space, key)?.value as Buffer)]
    )
    return { entries, rest: taken.length === keys.length ? undefined : rangeAfter(range, taken.at(-1) as Buffer) }
  }
  return { nowMs, get, page, prefetch: async () => {}, forget: () => {} }
}

class Run {
  readonly #random: Random
  readonly #below: Model
  readonly workspace: Workspace
  model: Model
  /** The calls for `afterWrite` that are due, and those that were made. */
  due: number[] = []
  readonly called: number[]
  #savepoints: { savepoint: Savepoint; model: Model; due: number[] }[] = []

  constructor(source: Source, model: Model, random: Random, called: number[] = []) {
    this.workspace = new Workspace(source)
    this.#below = model
    this.model = copyOf(model)
    this.#random = random
    this.called = called
  }

  steps(count: number, depth: number): void {
    for (let i = 0; i < count; i++) {
      const kind = this.#random.below(24)
      if (kind < 10) this.#write()
      else if (kind < 15) this.#get()
      else if (kind < 19) this.#scan()
      else if (kind < 21) this.#save()
      else if (kind < 23) this.#rollBack()
      else if (this.#random.below(4) === 0) for (let left = 100; left > 0; left--) this.#write()
      else if (depth > 0) this.#stack(depth - 1)
    }
  }

  /** The state after the writes and the swap are stored. */
  stored(): Model {
    const model = copyOf(this.#below)
    for (const write of this.workspace.logged()) apply(model, write)
    same(this.workspace.bytes, sizeOf(this.workspace.logged()))
    return spaces.map((space) => model[this.workspace.order?.[space] ?? space] as Model[number])
  }

  #range(): Range {
    const bound = () => bytesOf(this.#random.pick(names))
    return { ...(this.#random.below(3) > 0 && { gte: bound() }), ...(this.#random.below(3) > 0 && { lt: bound() }) }
  }

  #write(): void {
    const { workspace, model } = this
    const random = this.#random
    const [space, key, kind] = [random.pick(spaces), bytesOf(random.pick(names)), random.below(40)]
    if (kind < 27) {
      const value = Uint8Array.from(bytesOf(String(random.below(10_000))))
      const expiresAt = random.pick([undefined, undefined, nowMs, nowMs + 1])
      workspace.put(space, key, value, expiresAt, random.pick([0, putFlags.merged]))
      apply(model, { type: expiresAt === nowMs ? 'del' : 'put', space, key, value, expiresAt })
    } else if (kind < 33) {
      workspace.del(space, key)
      apply(model, { type: 'del', space, key })
    } else if (kind < 35) {
      const range = this.#range()
      workspace.deleteRange(space, range)
      apply(model, { type: 'deleteRange', space, range })
    } else if (kind < 37) workspace.expire(space, key, nowMs)
    else if (kind < 39) {
      const id = random.below(1_000)
      workspace.afterWrite(() => this.called.push(id))
      this.due.push(id)
    } else {
      const other = random.pick(spaces)
      workspace.swap(space, other)
      ;[model[space], model[other]] = [model[other] as Model[number], model[space] as Model[number]]
    }
  }

  #get(): void {
    const [space, key] = [this.#random.pick(spaces), this.#random.pick(names)]
    const entry = this.workspace.get(space, bytesOf(key))
    const expected = this.model[space]?.get(key)
    same([entry?.value.toString(), entry?.expiresAt], [expected?.value, expected?.expiresAt])
  }

  #scan(): void {
    const random = this.#random
    const [space, values] = [random.pick(spaces), random.below(4) > 0]
    const range = { ...this.#range(), reverse: random.below(2) === 0, values }
    const limits = { entriesMax: 1 + random.below(4), bytesMax: 1 + random.below(20) }
    const seen: unknown[] = []
    for (let rest: PageRange | undefined = range, pages = 0; rest !== undefined; pages++) {
      const page = this.workspace.page(space, rest, limits)
      const bytes = page.entries.slice(0, -1).reduce((sum, [key, value]) => sum + key.length + value.length, 0)
      const fits = bytes < limits.bytesMax
      same([pages < 50, page.entries.length <= limits.entriesMax, fits], [true, true, true])
      for (const [key, value] of page.entries) seen.push([textOf(key), values && String(value)])
      rest = page.rest
    }
    const pairOf = (key: string) => [key, values && this.model[space]?.get(key)?.value]
    same(seen, keysOf(this.model, space, range).map(pairOf))
  }

  #save(): void {
    this.#savepoints.push({ savepoint: this.workspace.savepoint(), model: copyOf(this.model), due: [...this.due] })
  }

  #rollBack(): void {
    const [saved] = this.#savepoints.splice(-1 - this.#random.below(2))
    if (saved === undefined) return
    this.workspace.rollback(saved.savepoint)
    same(this.workspace.bytes, sizeOf(this.workspace.logged()))
    this.model = saved.model
    this.due = saved.due
  }

  #stack(depth: number): void {
    const upper = new Run(this.workspace, this.model, this.#random, this.called)
    upper.steps(15, depth)
    if (this.workspace.order !== undefined || this.#random.below(3) === 0) return
    this.workspace.absorb(upper.workspace)
    same(this.workspace.bytes, sizeOf(this.workspace.logged()))
    this.model = upper.model
    this.due.push(...upper.due)
  }
}

/** Much faster than `expect` if they are the same. */
function same(actual: unknown, expected: unknown): void {
  if (JSON.stringify(actual) !== JSON.stringify(expected)) expect(actual, `seed ${seed}`).toEqual(expected)
}

const entriesOf = (model: Model) => model.map((space) => [...space].sort(([a], [b]) => (a < b ? -1 : 1)))

test('reads, savepoints, stacked workspaces and the stored result agree with a model', () => {
  const random = randomOf(seed)
  let model: Model = spaces.map(() => new Map())
  const batches = campaign('workspace model', { short: 40, long: 1_000 })
  for (let batch = 0; batch < batches; batch++) {
    const run = new Run(sourceOf(model, random), model, random)
    run.steps(80, 2)
    same(entriesOf(run.stored()), entriesOf(run.model))
    same(run.called, [])
    run.workspace.written()
    same(run.called, run.due)
    model = run.model
  }
})

test('the proposed writes of a leader are all shown, however many of them are applied', () => {
  const random = randomOf(seed)
  const applied: Model = spaces.map(() => new Map())
  const unapplied: { readonly index: number; readonly writes: readonly Write[] }[] = []
  const proposedWrites = new ProposedWrites()
  let proposed = copyOf(applied)
  for (let index = 1; index <= 600; index++) {
    const run = new Run(proposedWrites.over(sourceOf(applied, random)), proposed, random)
    run.steps(10, 0)
    if (run.workspace.order !== undefined) continue
    proposed = run.model
    const writes = run.workspace.logged()
    unapplied.push({ index, writes })
    proposedWrites.add(index, [writes])
    // The applied state may be ahead of what the leader knows.
    for (const write of unapplied[0]?.writes ?? []) apply(applied, write)
    for (const entry of unapplied.splice(0, random.pick([0, 0, 1, 3]))) {
      for (const write of entry.writes) apply(applied, write)
      proposedWrites.release(entry.index)
    }
  }
})

const [key, value] = [bytesOf('k'), bytesOf('v')]
const empty = sourceOf([], randomOf(seed))

test('a put that has expired since it was proposed is left out of pages, and hides the older entry', () => {
  const below = new Workspace(empty)
  below.put(0, key, value)
  const writes = new WriteSet()
  writes.add({ type: 'put', space: 0, key, value, expiresAt: nowMs })
  const workspace = new Workspace(below, { writes })
  expect(workspace.page(0, {}, { entriesMax: 5, bytesMax: 100 }).entries).toEqual([])
  expect(workspace.get(0, key)?.expiresAt).toBe(nowMs)
})

test('without room, puts are refused and leave no trace, and deletes succeed', () => {
  const checkRoom = (): never => {
    throw new Error('full')
  }
  const [workspace, puts, deletes] = [new Workspace(empty, { checkRoom }), new Workspace(empty), new Workspace(empty)]
  puts.put(0, key, value)
  deletes.del(0, key)
  expect(() => workspace.put(0, key, value)).toThrow('full')
  expect(() => workspace.absorb(puts)).toThrow('full')
  workspace.absorb(deletes)
  expect([workspace.writes, workspace.bytes]).toEqual([deletes.writes, deletes.bytes])
})

test('a value that was read before its workspace was absorbed still counts as read, so that it is not freed', () => {
  const [batch, other] = [new Workspace(empty), new Workspace(empty)]
  other.put(0, key, value)
  expect(other.isRead).toBe(false)
  other.get(0, key)
  batch.absorb(other)
  expect(batch.isRead).toBe(true)
})

test('a merged put is left out only if a write of the same unit replaces it', () => {
  const workspace = new Workspace(empty)
  const put = (text: string, flags: number) => workspace.put(0, key, bytesOf(text), undefined, flags)
  const logged = (...bounds: number[]) =>
    workspace.logged(...bounds).map((write) => (write.type === 'put' ? textOf(write.value) : write.type))
  put('a', putFlags.merged)
  put('b', 0)
  put('c', putFlags.merged)
  workspace.expire(0, key, nowMs)
  const savepoint = workspace.savepoint()
  workspace.del(0, key)
  expect([logged(), logged(0, 1), logged(0, 1, 2), logged(1, 4)]).toEqual([
    ['b', 'del', 'del'],
    ['a'],
    [],
    ['b', 'c', 'del']
  ])
  workspace.rollback(savepoint)
  expect(logged()).toEqual(['b', 'c', 'del'])
  workspace.logEachWrite()
  expect([logged(), workspace.bytes]).toEqual([['a', 'b', 'c', 'del'], sizeOf(workspace.writes)])
})

test('many keys are found and sorted, also after a part of them was taken back', () => {
  const workspace = new Workspace(empty)
  const keyOf = (i: number) => bytesOf(String((i * 7_919) % 40_000).padStart(5, '0'))
  const fill = (start: number, end: number) => {
    for (let i = start; i < end; i++) workspace.put(0, keyOf(i), bytesOf(String(i)))
  }
  const sorted = (range: PageRange): string[] => {
    try {
      return workspace.page(0, range, { entriesMax: 1e6, bytesMax: 1e9 }).entries.map(([name]) => textOf(name))
    } catch (error) {
      if (error instanceof CacheMiss) return sorted(range)
      throw error
    }
  }
  fill(0, 20_000)
  const savepoint = workspace.savepoint()
  fill(20_000, 50_000)
  expect(sorted({})).toHaveLength(40_000)
  workspace.rollback(savepoint)
  const all = Array.from({ length: 40_000 }, (_, i) => i)
  same(
    all.map((i) => workspace.get(0, keyOf(i))?.value.toString()),
    all.map((i) => (i < 20_000 ? String(i) : undefined))
  )
  const names = all
    .slice(0, 20_000)
    .map((i) => textOf(keyOf(i)))
    .sort()
  same(
    sorted({ gte: bytesOf('1') }),
    names.filter((name) => name >= '1')
  )
  same(sorted({ lt: bytesOf('3'), reverse: true }), names.filter((name) => name < '3').reverse())
})
