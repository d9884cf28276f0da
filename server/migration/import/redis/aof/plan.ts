// Decides what the scratch server does for a command of an append-only file, and which keys that concerns.
import { fnv1a } from '../../../../../lib/internal/base.ts'
import {
  acceptsCount,
  argumentsAt,
  type CommandRequest,
  keysOf,
  mayWrite,
  wordOf
} from '../../../../base/protocol/description.ts'
import type { Command } from '../../../../core/commands/base/command.ts'
import { commands } from '../../../../core/commands/table.ts'
import { scratchCommands } from './commands.ts'
import { hasPatterns } from './marks.ts'
import type { SourceVersion } from './source-version.ts'
import { translate } from './translate.ts'

export interface Step extends CommandRequest {
  readonly command: Command
}

export interface Refused {
  /** A clause without a full stop. */
  readonly reason: string
  /** Undefined if it is not known what the command changes. */
  readonly key: Buffer | undefined
}

/** These change other keys than their first argument. */
const keyless = new Set(['TRIMSLOTS', 'SFLUSH', 'LMOVEM', 'BLMOVEM'])

export function planOf(logged: CommandRequest, version: SourceVersion = {}): readonly Step[] | Refused {
  const [key] = logged.args
  const requests = logged.name.startsWith('AOF.') ? 'varve does not have it' : translate(logged, version)
  if (typeof requests === 'string') return { reason: requests, key }
  const steps: Step[] = []
  for (const { name, args } of requests) {
    const found = scratchCommands.get(name)
    const command = found?.subcommands?.get(args[0] === undefined ? '' : wordOf(args[0])) ?? found
    if (command === undefined) {
      if (commands.has(name) || keyless.has(name)) return { reason: 'an import does not run it', key: undefined }
      // The commands of modules and of later types have their key first.
      return { reason: 'varve does not have it', key }
    }
    if (command.subcommands !== undefined || !acceptsCount(command, args))
      return { reason: 'varve does not have this form of it', key: argumentsAt(command.keys, args)[0] }
    // PFCOUNT stores its result in the value.
    if (mayWrite(command) || name === 'PFCOUNT' || command.name === 'SCRIPT LOAD') steps.push({ name, args, command })
  }
  return steps
}

const bitCount = 2 ** 25

/** The keys that commands use, in any database. It is a set of their hashes, so it also holds a few other keys. */
export class UsedKeys {
  readonly #bits = new Uint8Array(bitCount / 8)
  #hasAll = false

  has(key: Uint8Array): boolean {
    const bit = bitOf(key)
    return this.#hasAll || ((this.#bits[bit >>> 3] as number) & (1 << (bit & 7))) !== 0
  }

  addKeysOf(logged: CommandRequest): void {
    if (this.#hasAll || logged.name === 'SELECT') return
    const plan = planOf(logged)
    if ('reason' in plan) {
      if (plan.key !== undefined) this.add(plan.key)
      return
    }
    for (const step of plan) {
      this.#hasAll ||= usesUnnamedKeys(step)
      for (const key of keysOf(step.command, step.args)) this.add(key)
    }
  }

  add(key: Uint8Array): void {
    const bit = bitOf(key)
    this.#bits[bit >>> 3] = (this.#bits[bit >>> 3] as number) | (1 << (bit & 7))
  }
}

const bitOf = (key: Uint8Array): number => fnv1a(key, 0, key.length) & (bitCount - 1)

const usesUnnamedKeys = (step: Step): boolean =>
  step.command.rangesIn !== undefined || /^(EVAL|FCALL)/.test(step.name) || hasPatterns(step.command, step.args)
