// runTogether: sends the pipelines of a round to the server under test, and waits for all replies.
import { setTimeout } from 'node:timers/promises'
import { type Client, encode, type Value } from './client.ts'
import { type Host, quietTurnsMin } from './host.ts'
import type { Pipeline, Round } from './plan.ts'
import type { Trace } from './trace.ts'

export interface Answered extends Pipeline {
  /** The id of the connection on the server. */
  readonly id: number
  readonly replies: readonly Value[]
  readonly sentTick: number
  /** From this tick on, the server knows that the client has closed. */
  readonly closedTick: number
  /** By the index of a blocking request: when the test has ended its wait. */
  readonly unblockTicks: ReadonlyMap<number, number>
}

/** After so many quiet turns the server waits for a thread, and the test leaves the processor to it. */
const spinningTurnsMax = 100

export async function runTogether(host: Host, trace: Trace, round: Round, salt: number): Promise<Answered[]> {
  const { own, cold, server } = host
  const release = (name: string): void =>
    void own.release(name, (decide, { workspace }, index) => {
      if (index === 0) trace.attempt(workspace, name, name)
      // A removal that needs the disk would continue in further decisions, which the reference lacks.
      return name === 'removal' ? cold.warm(decide) : decide()
    })
  let decisions = 0
  own.onDecision = () => {
    decisions++
    for (const [name, count] of round.releases) if (count === decisions) release(name)
  }
  trace.beginRound()
  cold.cool(round.coldPercent, salt, round.readTurnsMax)
  const all = round.pipelines.map((pipeline) => {
    const client = host.clients[pipeline.connection] as Client
    const { caller, replies } = client
    return {
      ...pipeline,
      client,
      id: caller.id,
      replies,
      sentTick: 0,
      closedTick: Infinity,
      unblockTicks: new Map<number, number>()
    }
  })
  for (let turn = 0; all.some((one) => turn <= one.turn + 1); turn++) {
    for (const one of all) {
      if (turn === one.turn) one.sentTick = trace.tick()
      sendPart(one.client, one, turn)
    }
    await host.turn()
    for (const one of all)
      if (one.closedTick === Infinity && one.client.caller.link.isDraining) one.closedTick = trace.tick()
  }
  for (let quietTurns = 0; ;) {
    quietTurns = (await host.turn()) ? quietTurns + 1 : 0
    if (quietTurns > spinningTurnsMax) await setTimeout(1)
    const open = all.filter(({ replies, requests }) => replies.length < requests.length)
    if (quietTurns < quietTurnsMin || server.blockedConnections < open.length) continue
    // Nothing happens any more, unless the server writes or a wait ends.
    const [[name], [blocked]] = [own.names, open]
    quietTurns = 0
    if (name !== undefined) release(name)
    else if (blocked === undefined) break
    else {
      blocked.unblockTicks.set(blocked.replies.length, trace.tick())
      await host.control.ask(['CLIENT', 'UNBLOCK', String(blocked.id)])
    }
  }
  own.onDecision = () => {}
  cold.cool(0)
  return all
}

function sendPart(client: Client, { requests, turn: firstTurn, percent, closes }: Pipeline, turn: number): void {
  if (turn !== firstTurn && (turn !== firstTurn + 1 || percent === 100)) return
  const text = requests.map(({ words }) => encode(words)).join('')
  const cut = Math.ceil((text.length * percent) / 100)
  client.send(turn === firstTurn ? text.slice(0, cut) : text.slice(cut))
  if (closes && (percent === 100 || turn !== firstTurn)) client.end()
}
