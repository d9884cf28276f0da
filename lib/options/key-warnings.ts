// Warnings about encryption that leave no data open: a key that is unchanged, and a processor without AES instructions.

import native from '#native'
import { threadState } from '../base/thread-state.ts'
import type { Logger, OpenOptions } from './options.ts'

/** Calls that are repeated, such as a backup by a timer, warn once. */
const warned = new Set<string>()
const warnedMax = 1024

/** Warns through the logger, or else by a warning of the process. @internal */
export function warnOfKey(text: string, logger?: Pick<Logger, 'warn'>): void {
  if (typeof logger?.warn === 'function') logger.warn(`varve: ${text}`)
  else if (!warned.has(text)) {
    if (warned.size === warnedMax) warned.clear()
    warned.add(text)
    process.emitWarning(`varve: ${text}`, 'EncryptionWarning')
  }
}

/** Only the first call in a thread returns the warning, so a server can take it for its log. @internal */
export function takeCipherWarning(): string | undefined {
  const state = threadState('cipher-warning', () => ({ isTaken: false }))
  if (state.isTaken || native.isCipherAccelerated()) return undefined
  state.isTaken = true
  return (
    'This processor lacks the AES instructions (on x64: AES-NI and AVX), so encryption is very slow. ' +
    'Give a virtual machine the processor type of its host, or use an encrypted disk instead.'
  )
}

/** @internal */
export function warnOfSlowCipher(options: OpenOptions | undefined): void {
  const slow = options?.encryptionKey === undefined ? undefined : takeCipherWarning()
  if (slow !== undefined) warnOfKey(slow, options?.logger)
}
