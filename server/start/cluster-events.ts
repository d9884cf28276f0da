// Writes the events of a cluster to the log of a member.

import type { LogLevel } from '../base/config/config.ts'
import { type ClusterEvent, ClusterEvents } from '../base/topology/events.ts'
import type { ClusterView } from '../base/topology/view.ts'
import type { Log } from '../core/logging/log.ts'

const pollMs = 100

const lines: Readonly<Record<ClusterEvent['kind'], readonly [LogLevel, string]>> = {
  elected: ['info', 'a leader was elected'],
  'peer-lost': ['warn', 'the connection to a member is lost'],
  'peer-unreachable': ['warn', 'a member cannot be reached: start it, or check its log and the network'],
  'peer-back': ['info', 'a member is connected again'],
  'quorum-lost': ['error', 'the quorum is lost: start the missing members, or repair the network'],
  'quorum-back': ['info', 'the quorum is restored'],
  drained: ['info', 'a member is drained and can be stopped'],
  undrained: ['info', 'the drain of a member has ended']
}

export function logClusterEvents(
  view: ClusterView,
  electionTimeoutMs: number,
  log: Log
): { readonly events: ClusterEvents; readonly stop: () => void } {
  const onEvent = ({ kind, ...details }: ClusterEvent): void => {
    const [level, message] = lines[kind]
    log[level]({ event: kind, ...details }, message)
  }
  const events = new ClusterEvents(view, { nowMs: () => performance.now(), electionTimeoutMs, onEvent })
  const unsubscribe = view.onChange(() => events.update())
  const timer = setInterval(() => events.update(), pollMs).unref()
  const stop = (): void => {
    unsubscribe()
    clearInterval(timer)
  }
  return { events, stop }
}
