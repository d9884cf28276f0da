// MemberProbes: ends the wait for a member that hangs. A command may block for any time, so it has no time limit.
// Instead, its member has to answer PING on another connection. All requests that wait for a member share its probes.
import type { Socket } from 'node:net'
import { endpointText } from '../../../base/net/addresses.ts'
import type { ShardMember } from '../../../base/topology/shards/map.ts'

/** Before the first probe, and between two. */
const pauseMs = 5_000
const answerMs = 10_000

interface Watch {
  readonly listeners: Set<() => void>
  timer?: NodeJS.Timeout
  socket?: Socket
}

export class MemberProbes {
  readonly #dial: (member: ShardMember) => Socket
  readonly #watches = new Map<string, Watch>()

  constructor(dial: (member: ShardMember) => Socket) {
    this.#dial = dial
  }

  /** Calls the listener if the member misses a probe, until the returned function is called. */
  onSilence(member: ShardMember, listener: () => void): () => void {
    const key = endpointText(member)
    const watch: Watch = this.#watches.get(key) ?? { listeners: new Set() }
    this.#watches.set(key, watch)
    watch.listeners.add(listener)
    watch.timer ??= setTimeout(() => this.#probe(member, watch), pauseMs)
    return () => {
      watch.listeners.delete(listener)
      if (watch.listeners.size > 0) return
      this.#watches.delete(key)
      clearTimeout(watch.timer)
      watch.socket?.destroy()
    }
  }

  /** An error is an answer too. A refused connection gets the whole time, in which a stopping member can finish. */
  #probe(member: ShardMember, watch: Watch): void {
    const socket = this.#dial(member)
    const finish = (): void => {
      socket.destroy()
      clearTimeout(watch.timer)
      watch.timer = setTimeout(() => this.#probe(member, watch), pauseMs)
    }
    watch.socket = socket.on('error', () => {}).once('data', finish)
    watch.timer = setTimeout(() => {
      finish()
      for (const listener of watch.listeners) listener()
    }, answerMs)
    socket.write('*1\r\n$4\r\nPING\r\n')
  }
}
