// Compares what two servers have sent besides replies in a round: notifications, the lines of MONITOR, and the
// invalidations of CLIENT TRACKING.
import { oneKey } from '../../../../../server/base/protocol/description.ts'
import { commands } from '../../../../../server/core/commands/table.ts'
import { type Client, isError, isNil, type Value } from './client.ts'
import type { Host } from './host.ts'
import type { Pipeline, Plan, Round } from './plan.ts'
import { checkSame, Violation } from './violation.ts'

export function compareNotifications(together: Host, alone: Host): void {
  // A read and a plain PUBLISH publish at once, and a write only when it is stored. Keys that expire together have no order.
  const isUnordered = (line: string): boolean => /[:$](keymiss|expired|plain)\b/.test(line)
  const linesOf = ({ subscriber }: Host): string[] => subscriber.replies.map((message) => message.slice(3).toString())
  const [found, wanted] = [linesOf(together), linesOf(alone)]
  const ordered = (lines: string[]) => lines.filter((line) => !isUnordered(line))
  const sorted = (lines: string[]) => lines.filter(isUnordered).sort()
  checkSame('the messages are equal', 'the notifications', ordered(found), ordered(wanted))
  checkSame('the messages are equal', 'the sorted messages without an order', sorted(found), sorted(wanted))
}

/** MONITOR shows a request when it is admitted, which is not the order of the effects. */
export function compareMonitors(together: Host, alone: Host): void {
  const linesOf = ({ monitor }: Host): string[] =>
    monitor.replies
      .map(String)
      // A discarded attempt uses up numbers of cursors.
      .map((line) => line.replace(/"SCAN" "\d+"/, 'SCAN'))
      .filter((line) => !/\] "(B[LRZ]\w+|CLIENT)"/.test(line))
      .sort()
  checkSame('the messages are equal', 'the sorted lines of MONITOR', linesOf(together), linesOf(alone))
}

/** The keys of an invalidation; undefined for all keys. */
const keysIn = ([, , keys]: readonly Value[]): string[] | undefined =>
  isNil(keys) ? undefined : (keys as readonly string[]).slice(1).map((key) => key.slice(1))

/** The keys that the tracking clients of one server would have in their caches. */
class Caches {
  readonly #keys = new Map<Client, Set<string>>()

  /** Applies the replies and invalidations of a round in the order of their arrival. */
  after(client: Client, { requests }: Pipeline): Set<string> {
    const cached = this.#keys.get(client) ?? new Set<string>()
    this.#keys.set(client, cached)
    for (let i = 0; i <= requests.length; i++) {
      for (const { value } of client.pushes.filter(({ after }) => after === i))
        for (const key of keysIn(value) ?? [...cached]) cached.delete(key)
      const [[name = '', key = ''], reply] = [requests[i]?.words ?? [], client.replies[i]]
      const command = commands.get(name)
      if (command?.keys === oneKey && command.flags.includes('read') && !isError(reply) && reply !== '+QUEUED')
        cached.add(key)
    }
    return cached
  }
}

/**
 * A server may join invalidations, delay them until after a reply, and send needless ones. So a client must not keep a
 * key that it would drop alone, and with BCAST it has to hear of the same keys.
 */
export class Invalidations {
  readonly #plan: Plan
  readonly #caches = new Caches()

  constructor(plan: Plan) {
    this.#plan = plan
  }

  compare(together: Host, alone: Host, { pipelines }: Round): void {
    for (const pipeline of pipelines) {
      const { connection } = pipeline
      const options = this.#plan.connections[connection]?.tracking
      const [one, other] = [together.clients[connection] as Client, alone.clients[connection] as Client]
      const name = `connection ${connection} (TRACKING ${['ON', ...(options ?? [])].join(' ')})`
      if (options?.includes('BCAST') === true)
        checkSame('a changed key is invalidated', `the keys of ${name}`, reportedTo(one), reportedTo(other))
      else if (options !== undefined) {
        const wanted = this.#caches.after(other, pipeline)
        const cached = this.#caches.after(one, pipeline)
        const stale = [...cached].find((key) => !wanted.has(key))
        if (stale !== undefined)
          throw new Violation('a changed key is invalidated', `The cache of ${name} keeps an old value of ${stale}.`)
      }
    }
  }
}

function reportedTo({ pushes }: Client): string[] {
  const all = pushes.map(({ value }) => keysIn(value))
  return all.includes(undefined) ? ['all keys'] : [...new Set(all.flatMap((keys) => keys ?? []))].sort()
}
