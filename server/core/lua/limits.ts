// The sizes that follow from `limits.script_memory`.
import { scriptBytesForMemory } from '../../base/protocol/long-arguments.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'

const scriptBytesMin = 128 * 2 ** 20
/** The sandbox uses signed addresses of 32 bits, and needs some memory beside Lua's heap. */
const heapBytesMax = 2_000 * 2 ** 20

export interface SizeLimit {
  readonly bytesMax: number
  readonly message: string
  readonly refusal: Reply
}

export type ScriptLimits = Readonly<
  Record<'heap' | 'received' | 'effects' | 'pinned' | 'text' | 'libraries', SizeLimit>
>

export function scriptLimitsOf(setting: number = scriptBytesForMemory()): ScriptLimits {
  const bytes = Math.max(scriptBytesMin, setting)
  const limit = (bytesMax: number, before: string, after: string): SizeLimit => {
    const mebibytes = Math.floor(bytesMax / 2 ** 20)
    const message = `${before} at most ${mebibytes} MiB${after}, or raise limits.script_memory.`
    return { bytesMax: mebibytes * 2 ** 20, message, refusal: errorReply(message, 'TOO_LARGE') }
  }
  return {
    heap: limit(Math.min(bytes, heapBytesMax), 'A script has', ' of memory. Nothing was written; divide its work'),
    received: limit(bytes / 4, 'A script receives', ' at once, as arguments or from a command. Divide its work'),
    effects: limit(bytes, 'A script writes, publishes and returns', '. Nothing was written; divide its work'),
    pinned: limit(bytes / 2, 'The scripts of SCRIPT LOAD have', ' together. Remove them with SCRIPT FLUSH'),
    text: limit(bytes / 32, 'A script has', ' of text. Pass data as arguments'),
    libraries: limit(bytes / 128, 'All libraries together have', '. Delete some')
  }
}
