// One history of deep pipelines that read and increment counters at all members, under partitions and changes of leader.
// A counter only grows, so a history is linearizable if no request shows less than one that had ended before it was sent.
// No other increment may come between two requests of a pipeline for one counter. messages.ts checks the published messages.
import assert from 'node:assert/strict'
import { newestClusterVersion } from '../../../../../lib/base/features.ts'
import { cleanUpTest } from '../../../../support/cleanup.ts'
import { ColdKeys } from '../../../core/execute/support/cold-keys.ts'
import { askLines } from '../../../support/ask.ts'
import { type Random, randomOf } from '../../../support/random.ts'
import { RawClient } from '../../../support/raw-client.ts'
import { ids, ServedMembers } from '../served-members.ts'
import { Messages } from './messages.ts'

interface Outcome {
  readonly violation?: { readonly promised: string; readonly sentence: string }
}

const keys = ['a', 'b']

/** The last reply of each is the counter. SORT_RO joins a mixed group only within an atomic section, and SETNX stores nothing. */
const forms = [
  { increments: true, lines: ['INCR K'] },
  { increments: true, lines: ['MULTI', 'INCR K', 'EXEC'] },
  { increments: false, lines: ['GET K'] },
  { increments: false, lines: ['PUBLISH news M', 'MGET K'] },
  { increments: false, lines: ['MULTI', 'PUBLISH news M', 'GET K', 'EXEC'] },
  { increments: false, lines: ['SETNX K 0', 'GET K'] },
  { increments: false, lines: ['SORT_RO list BY nosort GET K*'] }
]

class History {
  answered = 0
  readonly faults: string[] = []
  /** The highest value of each counter that a client has seen. */
  readonly seen = new Map(keys.map((key) => [key, 0]))
  readonly sent = new Map(keys.map((key) => [key, 0]))
  readonly #results = new Set<string>()

  async pipeline(client: RawClient, random: Random, nextMessage: () => string): Promise<void> {
    if (random.below(3) === 0) await askLines(client, `PUBLISH news ${nextMessage()}`)
    const isReadOnly = random.below(3) === 0
    const choice = forms.filter(({ increments }) => !(increments && isReadOnly))
    const calls = Array.from({ length: 1 + random.below(40) }, () => ({
      key: random.pick(keys),
      ...random.pick(choice)
    }))
    for (const { key, increments } of calls) if (increments) this.sent.set(key, (this.sent.get(key) as number) + 1)
    const least = new Map(this.seen)
    const all = calls.flatMap(({ key, lines }) =>
      lines.map((line) => line.replace(/ K\b/, ` ${key}`).replace(/(?<= )M$/, nextMessage))
    )
    const replies = await askLines(client, ...all)
    const isWhole = !replies.some((reply) => reply.startsWith('-'))
    /** The value that the last request of the pipeline has left, for each counter that it increments. */
    const last = new Map<string, number>()
    for (const { key, increments, lines } of calls) {
      const reply = replies.splice(0, lines.length).at(-1) as string
      if (reply.startsWith('-')) continue
      const value = Number(/\d+$/.exec(reply)?.[0])
      // SORT_RO does not name the counter as a key.
      if (isWhole && !lines[0]?.startsWith('SORT_RO') && calls.some((one) => one.key === key && one.increments)) {
        const expected = (last.get(key) ?? value - Number(increments)) + Number(increments)
        if (value !== expected)
          this.faults.push(`${lines.join(', ')} of ${key} gave ${reply} in a section at ${expected}`)
        last.set(key, value)
      }
      const floor = (least.get(key) as number) + Number(increments)
      if (!(value >= floor)) this.faults.push(`${lines.join(', ')} of ${key} gave ${reply}, but needs ${floor} or more`)
      if (increments && this.#results.has(`${key} ${value}`)) this.faults.push(`${key} reached ${value} twice`)
      if (increments) this.#results.add(`${key} ${value}`)
      least.set(key, value)
      this.seen.set(key, Math.max(value, this.seen.get(key) as number))
      this.answered++
    }
  }

  /** `value` is the counter after all clients have ended. */
  end(key: string, value: number): void {
    const [least, most] = [this.seen.get(key) as number, this.sent.get(key) as number]
    if (!(value >= least && value <= most)) this.faults.push(`${key} ends at ${value}, but needs ${least} to ${most}`)
  }
}

async function disturb(group: ServedMembers, random: Random): Promise<void> {
  const { members } = group
  await members.elected()
  const leader = members.leader?.id as number
  const kind = random.below(3)
  if (kind === 0)
    await group
      .view(leader)
      .transferLeadership()
      .catch(() => undefined)
  else members.isolate(kind === 1 ? leader : random.pick(ids))
  await members.pass(10 + random.below(60))
  members.mend()
  await members.pass(10 + random.below(20))
}

/** Returns a sentence for each fault. */
async function faultsOf(seed: number): Promise<string[]> {
  const random = randomOf(seed)
  const group = await ServedMembers.start(seed, {
    version: newestClusterVersion,
    // With every third seed, no majority is near the leader, so it has several batches in flight.
    delayTicks: (from, to) => ((from + to + seed) % 2) + Number(seed % 3 === 0)
  })
  const direct = await group.connect(1)
  await direct('MSET a 0 b 0')
  assert.equal(await direct('RPUSH list', ''), ':1')
  const history = new History()
  const messages = new Messages(group, random)
  const colds = ids.map((id) => new ColdKeys(group.members.store(id) as never))
  let isOver = false
  const ticking = (async () => {
    for (let tick = 0; !isOver; tick++) {
      // With every second seed, the counters fall out of the cache again and again.
      if (seed % 2 === 0 && tick % 8 === 0) for (const cold of colds) cold.cool(60, tick)
      messages.tick()
      await group.members.pass(1)
    }
    messages.end()
  })()
  const clients = [...ids, ...ids].map(async (id) => {
    while (!isOver) {
      using client = await RawClient.connect(group.server(id).address)
      const nextMessage = messages.ofNewConnection()
      // The connection closes if the outcome of a write is unknown.
      while (
        !isOver &&
        (await history.pipeline(client, random, nextMessage).then(
          () => true,
          () => false
        ))
      )
        await group.members.pass(1 + random.below(4))
    }
  })
  for (let round = 0; round < 4; round++) await disturb(group, random)
  isOver = true
  await Promise.all([...clients, ticking])
  await group.members.elected()
  const last = await group.connect(1)
  assert.ok(history.answered > 0, 'No request was answered.')
  for (const key of keys) history.end(key, Number((await last(`GET ${key}`)).split(' ')[1]))
  assert.ok(messages.received > 0, 'No message was received.')
  return [...history.faults, ...messages.faults]
}

export async function runPipelines({ seed }: { readonly seed: number }): Promise<Outcome> {
  const faults = await faultsOf(seed).finally(cleanUpTest)
  if (faults.length === 0) return {}
  return {
    violation: {
      promised: 'pipelines are linearizable and atomic, and keep the order of their messages',
      sentence: faults.join('\n')
    }
  }
}
