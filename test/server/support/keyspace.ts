// Runs commands on entries in a map with a fixed clock, within the call.
import { Workspace } from '../../../lib/engine/write/workspace/workspace.ts'
import type { Write } from '../../../lib/engine/write/workspace/write-set.ts'
import type { Reply } from '../../../server/base/protocol/reply.ts'
import { encodeResp } from '../../../server/base/protocol/resp-encoder.ts'
import { admit } from '../../../server/core/execute/admit.ts'
import { Job } from '../../../server/core/execute/job.ts'
import { View } from '../../../server/core/store/decisions.ts'
import { callerOver } from './caller.ts'
import { Entries } from './entries.ts'
import { MemoryStore } from './memory-store.ts'

export class Keyspace {
  nowMs = 1_000_000
  readonly #entries = new Entries()
  readonly #caller = callerOver(new MemoryStore())

  /** Returns the encoded reply with spaces for line breaks: "$1 x". */
  run(line: string): string {
    return this.runAll([line])[0] as string
  }

  /** Runs the lines on one workspace. */
  runAll(lines: readonly string[]): string[] {
    const workspace = new Workspace(this.#entries.source(this.nowMs))
    const replies = lines.map((line) => shown(this.#execute(line, workspace)))
    this.#entries.apply(workspace)
    return replies
  }

  /** Returns the writes of a line. */
  effectsOf(line: string): readonly Write[] {
    const workspace = new Workspace(this.#entries.source(this.nowMs))
    this.#execute(line, workspace)
    return workspace.writes
  }

  /** Words are separated by one space; `""` is an empty word. */
  #execute(line: string, workspace: Workspace): Reply {
    const [name = '', ...words] = line.split(' ').map((word) => (word === '""' ? '' : word))
    const request = admit({ name, args: words.map((word) => Buffer.from(word, 'latin1')) }, this.#caller, 'resp')
    return new Job([request], this.#caller).decide(new View(workspace, 0))[0] as Reply
  }
}

const shown = (reply: Reply): string => encodeResp([reply], 2).toString('latin1').trimEnd().replaceAll('\r\n', ' ')
