// The boundary between a script and the server that runs it.
import type { Reply } from '../../base/protocol/reply.ts'
import type { Script } from './cache.ts'

export type Version = 2 | 3

/** The first word of a call. A compiled script passes the same object each time that it uses a constant. */
export interface CommandName {
  readonly buffer: Buffer
  /** What the host has found out about the name. Only the host uses it. */
  meaning?: unknown
}

export type HostRequest =
  /** `call` runs a command, and `check` asks whether the user may run it. The host may keep the words. */
  | { readonly type: 'call' | 'check'; readonly name: CommandName; readonly args: Buffer[]; readonly version: Version }
  | { readonly type: 'log'; readonly level: number; readonly message: string }

export type Host = (request: HostRequest) => Reply

export interface Invocation {
  readonly script: Script
  readonly keys: readonly Buffer[]
  readonly args: readonly Buffer[]
  /** The version that the client uses. */
  readonly version: Version
}

/** The script has used up its fuel or its memory. Lua's `pcall` cannot catch this. */
export class Exhausted extends Error {}

/** A compiled run cannot go on. The caller has to undo its requests and repeat the run, which then uses WebAssembly. */
export class GivenUp extends Error {}
