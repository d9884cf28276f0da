// Warnings about a key that does not do what its program expects. Programs may pass these options on purpose, so no call
// is refused.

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

/** Whether the option is named, but has no value, as `{ encryptionKey: process.env.KEY }` without that variable. @internal */
export const isUnset = (options: unknown, name: string): boolean =>
  typeof options === 'object' && options !== null && name in options && options[name as keyof object] === undefined

/** `effect` continues the sentence. @internal */
export const unsetText = (name: string, effect: string): string =>
  `${name} is undefined, so ${effect}. Check where the key comes from, or leave the option out if you want none.`

/** @internal */
export function warnOfUnsetKey(options: unknown, name: string, effect: string, logger?: Logger): void {
  if (isUnset(options, name)) warnOfKey(unsetText(name, effect), logger)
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
export function warnOfKeysAtOpen(path: string, options: OpenOptions | undefined): void {
  const { encryptionKey, archive, logger } = options ?? {}
  warnOfUnsetKey(options, 'encryptionKey', `open does not encrypt ${path}`, logger)
  if (isUnset(archive, 'encryptionKey'))
    warnOfKey(unsetText('archive.encryptionKey', `the archive of ${path} has no key of its own`), logger)
  const slow = encryptionKey === undefined ? undefined : takeCipherWarning()
  if (slow !== undefined) warnOfKey(slow, logger)
}
