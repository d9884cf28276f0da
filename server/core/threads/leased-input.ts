// LeasedInput: decides on an I/O thread which chunks of input may bypass their connection. These are a single write, and any
// number of reads. It uses the decoding and the admission of the main thread.
import type { CommandDescription, CommandGroup, CommandRequest } from '../../base/protocol/description.ts'
import type { Decoded } from '../../base/protocol/request.ts'
import { RespCodec } from '../../base/protocol/resp.ts'
import { type Burst, requestsOf } from '../../base/protocol/resp-bursts.ts'
import type { Caller, ServerView } from '../commands/base/caller.ts'
import { type AdmittedRequest, isHeavy, type ResolvedCommand } from '../commands/base/command.ts'
import { defaultLimits } from '../connection/limits.ts'
import { admit } from '../execute/admit.ts'
import { admitBurst } from '../execute/fast-path.ts'

const groups: readonly CommandGroup[] = [
  'generic',
  'string',
  'hash',
  'list',
  'set',
  'sorted-set',
  'stream',
  'geo',
  'json'
]
const star = 0x2a
const nothing: readonly Decoded[] = []

/** Whether requests of the command may bypass their connection. It has to use nothing but the keys that it names. */
export const isLeased = (command: ResolvedCommand): boolean =>
  (command.kind === 'read' || command.kind === 'write') &&
  command.touchesKeys &&
  !command.flags.includes('heavy') &&
  groups.includes(command.group) &&
  (command.needsStoredState ?? command.blocking ?? command.prepare ?? command.acrossShards) === undefined

const newCodec = (): RespCodec => new RespCodec(defaultLimits, { findsBursts: true })

export class LeasedInput {
  /** The leased commands by name, with their positions in the table of all. */
  readonly #leased = new Map<string, { readonly kind: string; readonly position: number }>()
  #codec = newCodec()

  constructor(commands: ServerView['commands']) {
    for (const [position, command] of [...(commands.values() as Iterable<ResolvedCommand>)].entries())
      if (isLeased(command)) this.#leased.set(command.name, { kind: command.kind, position })
  }

  /** REQUIRES: the command is leased. */
  positionOf({ name }: Pick<CommandDescription, 'name'>): number {
    return this.#leased.get(name)?.position as number
  }

  /** Returns nothing unless the bytes are whole requests. */
  decode(bytes: Buffer): readonly Decoded[] {
    if (bytes[0] !== star) return nothing
    const decoded = this.#codec.push(bytes)
    if (!this.#codec.isUnfinished && decoded.every(({ kind }) => kind === 'request' || kind === 'burst')) return decoded
    this.#codec = newCodec()
    return nothing
  }

  /** Returns the position of its command. */
  singleWriteIn(decoded: readonly Decoded[]): number | undefined {
    const only = decoded[0]
    if (only === undefined || decoded.length > 1 || (only.kind === 'burst' && only.count - only.from > 1))
      return undefined
    const command = this.#leased.get((only as Burst | CommandRequest).name)
    return command?.kind === 'write' ? command.position : undefined
  }

  /** Returns a burst of GETs or other reads; undefined unless all requests are reads that the caller may make. */
  readsIn(decoded: readonly Decoded[], caller: Caller): Burst | AdmittedRequest[] | undefined {
    const first = decoded[0]
    for (const one of decoded)
      if (this.#leased.get((one as Burst | CommandRequest).name)?.kind !== 'read') return undefined
    if (decoded.length === 1 && first?.kind === 'burst' && admitBurst(first, caller) !== undefined) return first
    const requests: AdmittedRequest[] = []
    for (const one of decoded) {
      if (one.kind !== 'burst') requests.push(admit(one as CommandRequest, caller, 'resp'))
      else for (const sent of requestsOf(one)) requests.push(admit(sent, caller, 'resp'))
    }
    return requests.length > 0 && requests.every(isShortRead) ? requests : undefined
  }
}

const isShortRead = (request: AdmittedRequest): boolean => request.kind === 'read' && !isHeavy(request)
