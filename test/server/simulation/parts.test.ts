// Tests the parts of the simulator: the state of a disk after a crash, the effect of a cut link, and which reads an
// answer serves.
import { describe, expect, test } from 'vitest'
import type { Entry, PeerMessage } from '../../../server/cluster/raft/types.ts'
import { MemoryDisk } from '../../../server/simulation/disk.ts'
import { Machine } from '../../../server/simulation/machine.ts'
import { bridge, Network, oneWay, split } from '../../../server/simulation/network.ts'
import { Random } from '../../../server/simulation/random.ts'
import { Reads } from '../../../server/simulation/reads.ts'
import { Scheduler } from '../../../server/simulation/scheduler.ts'

const members = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false }
const founding = Machine.founding(members)
const entry = (index: number, term: number): Entry => ({
  kind: 'normal',
  index,
  term,
  payload: { size: 0, ref: undefined }
})
const nothing = { entries: [], hardState: undefined, snapshot: undefined }

function foundedDisk(): MemoryDisk {
  const disk = new MemoryDisk()
  disk.sync(disk.append({ ...nothing, snapshot: founding, hardState: { term: 1, vote: 0, commit: 1 } }))
  return disk
}

describe('a disk', () => {
  test('answers from the synced state', () => {
    const disk = foundedDisk()
    const first = disk.append({ ...nothing, entries: [entry(2, 1), entry(3, 1)] })
    disk.append({ ...nothing, entries: [entry(3, 2)], hardState: { term: 2, vote: 1, commit: 2 } })
    expect(disk.lastIndex()).toBe(1)
    disk.sync(first)
    expect([disk.lastIndex(), disk.term(3), disk.term(4), disk.initialState().hardState?.term]).toEqual([
      3,
      1,
      undefined,
      1
    ])
    disk.sync(first + 1)
    expect([disk.lastIndex(), disk.term(3), disk.initialState().hardState?.vote]).toEqual([3, 2, 1])
    expect(disk.entries(2, 4, 0)?.map(({ index }) => index)).toEqual([2])
    expect(() => disk.sync(99)).toThrow('was never taken')
  })

  test('a power cut keeps a prefix of the unsynced writes, and perhaps a part of the next one', () => {
    const ends = new Set<string>()
    for (let seed = 0; seed < 200; seed++) {
      const disk = foundedDisk()
      disk.append({ ...nothing, entries: [entry(2, 1)] })
      disk.append({ ...nothing, entries: [entry(3, 2), entry(4, 2)], hardState: { term: 2, vote: 0, commit: 3 } })
      disk.crash(new Random(seed))
      const { hardState } = disk.initialState()
      ends.add(`${disk.lastIndex()} ${hardState?.term} ${hardState?.commit}`)
    }
    // Entries of a later term than that of the hard state raise its term.
    expect([...ends].sort()).toEqual(['1 1 1', '2 1 1', '3 2 1', '4 2 1', '4 2 3'])
  })

  test('a checkpoint truncates the log, and a snapshot replaces it', () => {
    const disk = foundedDisk()
    const entries = [2, 3, 4, 5].map((index) => entry(index, 1))
    disk.sync(disk.append({ ...nothing, entries }))
    disk.sync(disk.checkpoint({ ...founding, index: 4 }, 4))
    expect([disk.firstIndex(), disk.term(3), disk.term(2), disk.lastIndex(), disk.snapshot()?.index]).toEqual([
      4,
      1,
      undefined,
      5,
      4
    ])
    expect([disk.entries(3, 5, 100), disk.durableTerm(2), disk.durableTerm(6)]).toEqual([undefined, 0, undefined])
    disk.sync(disk.checkpoint({ ...founding, index: 2 }, 2))
    expect(disk.snapshot()?.index).toBe(4)
    disk.sync(disk.append({ ...nothing, snapshot: { ...founding, index: 9, term: 3 } }))
    expect([disk.firstIndex(), disk.lastIndex(), disk.term(9)]).toEqual([10, 9, 3])
  })
})

describe('a network', () => {
  const conditions = { delayMsMin: 1, delayMsMax: 9, lossPercent: 0, duplicatePercent: 0, strayPercent: 0 }
  const message = (round: number): PeerMessage => ({ kind: 'heartbeat', from: 1, to: 2, term: 1, commit: 0, round })

  function net(change: Partial<typeof conditions> = {}) {
    const scheduler = new Scheduler()
    const rounds: number[] = []
    let lost = 0
    const network = new Network(
      scheduler,
      new Random(1),
      { ...conditions, ...change },
      {
        deliver: (delivered) => rounds.push('round' in delivered ? delivered.round : 0),
        lost: () => lost++
      }
    )
    return {
      network,
      scheduler,
      rounds,
      lost: () => lost,
      end: () => {
        while (scheduler.step());
      }
    }
  }

  test('delivers all messages, but not in order', () => {
    const { network, rounds, end } = net()
    for (let round = 0; round < 50; round++) network.send(message(round))
    end()
    expect([...rounds].sort((a, b) => a - b)).toEqual(Array.from({ length: 50 }, (_, round) => round))
    expect(rounds).not.toEqual([...rounds].sort((a, b) => a - b))
  })

  test('loses and duplicates messages at the configured rates', () => {
    const { network, rounds, lost, end } = net({ lossPercent: 30, duplicatePercent: 50 })
    for (let round = 0; round < 1_000; round++) network.send(message(round))
    end()
    expect(lost()).toBeGreaterThan(200)
    expect(lost()).toBeLessThan(400)
    expect(new Set(rounds).size).toBe(1_000 - lost())
    expect(rounds.length).toBeGreaterThan(1.3 * new Set(rounds).size)
  })

  test('a cut loses new messages and those in transit; a link that is cut twice must be mended twice', () => {
    const { network, rounds, lost, end } = net()
    const links = [{ from: 1, to: 2 }]
    network.send(message(1))
    network.cut(links)
    network.cut(links)
    network.send(message(2))
    network.heal(links)
    end()
    expect([rounds, lost()]).toEqual([[], 2])
    network.heal(links)
    network.send(message(3))
    end()
    expect(rounds).toEqual([3])
  })

  test('partitions cut the expected links', () => {
    const text = (links: readonly { from: number; to: number }[]) =>
      links.map(({ from, to }) => `${from}${to}`).join(' ')
    const ids = [1, 2, 3]
    expect(text(split(ids, new Set([1])))).toBe('12 13 21 31')
    expect(text(oneWay(ids, new Set([1]), true))).toBe('12 13')
    expect(text(oneWay(ids, new Set([1]), false))).toBe('21 31')
    expect(text(bridge(ids, new Set([1]), 3))).toBe('12 21')
  })
})

describe('reads', () => {
  function reading() {
    let id = 0
    let nowMs = 0
    let committed = 0
    const confirmed: (readonly [number, number])[] = []
    const reads = new Reads({
      ask: () => ++id,
      committedLast: () => committed,
      confirmed: (then, index) => confirmed.push([then, index]),
      nowMs: () => nowMs,
      retryMs: 10
    })
    const answers: string[] = []
    const add = (name: string) => reads.add({ isAnswered: false, answer: (may) => answers.push(`${name} ${may}`) })
    const go = (ms: number, commits: number) => {
      nowMs += ms
      committed += commits
      reads.retry()
    }
    return { reads, add, go, answers, confirmed, asked: () => id }
  }

  test('a late answer serves only the reads that its request was sent for', () => {
    const { reads, add, go, answers, confirmed, asked } = reading()
    add('a')
    add('b')
    expect(asked()).toBe(1)
    go(20, 5)
    expect(asked()).toBe(2)
    reads.confirm(1, 0)
    reads.serve(0)
    expect(answers).toEqual(['a true'])
    reads.confirm(2, 5)
    reads.serve(4)
    expect(answers).toEqual(['a true'])
    reads.serve(5)
    expect(answers).toEqual(['a true', 'b true'])
    expect(confirmed).toEqual([
      [0, 0],
      [5, 5]
    ])
  })

  test('a read is refused if there is no leader to ask', () => {
    const answers: boolean[] = []
    const reads = new Reads({
      ask: () => undefined,
      committedLast: () => 0,
      confirmed: () => {},
      nowMs: () => 0,
      retryMs: 1
    })
    reads.add({ isAnswered: false, answer: (may) => answers.push(may) })
    expect(answers).toEqual([false])
  })
})

test('streams depend on the seed and their name, not on each other', () => {
  const draw = (random: Random) => Array.from({ length: 5 }, () => random.next())
  const random = new Random(7)
  const before = draw(random.stream('a'))
  draw(random)
  expect(draw(random.stream('a'))).toEqual(before)
  expect(draw(new Random(7).stream('b'))).not.toEqual(before)
  expect(draw(new Random(8).stream('a'))).not.toEqual(before)
  expect(draw(new Random(7 + 2 ** 32).stream('a'))).not.toEqual(before)
})

test('tasks run by time, and in the order of scheduling where times are equal', () => {
  const scheduler = new Scheduler()
  const ran: string[] = []
  const random = new Random(3)
  for (let i = 0; i < 200; i++) {
    const atMs = random.below(20)
    scheduler.after(atMs, () => ran.push(`${String(atMs).padStart(2, '0')} ${String(i).padStart(3, '0')}`))
  }
  while (scheduler.step());
  expect(ran).toEqual([...ran].sort())
  expect([ran.length, scheduler.events, scheduler.nowMs]).toEqual([200, 200, 19])
})
