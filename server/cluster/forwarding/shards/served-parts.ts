// ServedParts: the parts that this leader computes for other members (messages.ts). It keeps each one only for as long
// as its member goes on asking.
import { sleep, WakeSignal } from '../../../../lib/internal/base.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import type { ShardMessage } from '../../../base/topology/shards/calls.ts'
import { accessOf, noAccess } from '../../../core/auth/access.ts'
import { admit } from '../../../core/execute/admit.ts'
import type { ForwarderContext } from '../context.ts'
import { callNames, decodeRequest, endsAnswer, fragmentsOf, type PartRequest, running } from './messages.ts'
import { callerFor, type PartAnswer, runPart } from './parts.ts'

interface Served {
  readonly done: WakeSignal
  fragments?: Iterator<ShardMessage, undefined>
  silentTicks: number
}

/** After this time the other member gets `running`, and can look whether its client is still there. */
const pollMs = 250
const silentTicksMax = 10

export class ServedParts {
  readonly #context: ForwarderContext
  readonly #served = new Map<unknown, Served>()

  constructor(context: ForwarderContext) {
    this.#context = context
    const calls = context.shards?.calls
    calls?.handle(callNames.begin, async ({ fields: { id }, bytes }) => this.#begin(id, decodeRequest(bytes)))
    calls?.handle(callNames.next, ({ fields: { id } }) => this.#next(id))
    calls?.handle(callNames.end, async ({ fields: { id } }) => {
      this.#served.delete(id)
      return { fields: {} }
    })
  }

  /** Has to be called about once a second. */
  tick(): void {
    for (const [id, served] of this.#served) if (++served.silentTicks > silentTicksMax) this.#served.delete(id)
  }

  close(): void {
    this.#served.clear()
  }

  #begin(id: unknown, request: PartRequest): Promise<ShardMessage> {
    const served: Served = { done: new WakeSignal(), silentTicks: 0 }
    this.#served.set(id, served)
    void Promise.resolve(this.#run(request, () => this.#served.get(id) === served)).then((answer) => {
      served.fragments = fragmentsOf(answer)
      served.done.wake()
    })
    return this.#next(id)
  }

  async #next(id: unknown): Promise<ShardMessage> {
    const served = this.#served.get(id)
    if (served === undefined) throw new Error('Its leader has changed or has given the request up.')
    served.silentTicks = 0
    if (served.fragments === undefined) await sleep(this.#context, pollMs, served.done)
    const message = served.fragments?.next().value ?? running
    if (endsAnswer(message)) this.#served.delete(id)
    return message
  }

  /** Each shard has its own users. One that has none still keeps to the keys that the user has elsewhere. */
  #run(sent: PartRequest, isWanted: () => boolean): PartAnswer | Promise<PartAnswer> {
    const server = this.#context.server()
    const { users, activity } = server
    const identity = users.isOpen
      ? { name: sent.user, access: accessOf('admin', sent.keys, []) }
      : users.identityOf(sent.user)
    if (identity.access === noAccess) {
      const text = `The user ${sent.user} is missing or disabled in one of the shards. Change users with "varve user".`
      return { reply: errorReply(text, 'NOPERM') }
    }
    const caller = callerFor(server, identity, sent, isWanted)
    const request = admit(sent, caller, 'resp')
    if (request.reply !== undefined) return { reply: request.reply }
    if (request.command.acrossShards === undefined) throw new Error('The command does not concern all shards.')
    if (request.kind === 'write' && activity.pause.mode !== undefined)
      return { reply: errorReply('CLIENT PAUSE holds the writes of a shard. Send the request again.', 'TRYAGAIN') }
    return runPart(request, sent, caller)
  }
}
