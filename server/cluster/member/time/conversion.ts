// Expiry times are stored in log time, and clients see them by the clock of the majority. The two differ by `leadMs`
// after the clocks of most voters were set back.

import { putFlags } from '../../../../lib/internal/base.ts'
import { shiftedHead } from '../../../../lib/internal/collections.ts'
import { shiftedRun, type Write } from '../../../../lib/internal/workspace.ts'

/** Moves the expiry times of writes or changes: by `leadMs` into log time, by `-leadMs` out of it. */
export function shiftExpiries<Item extends object | undefined>(items: readonly Item[], byMs: number): readonly Item[] {
  if (byMs === 0) return items
  return items.map((given) => {
    if (isRun(given)) return shiftedRun(given, byMs) as Item
    const item = isHeadPut(given) ? { ...given, value: shiftedHead(given.value, byMs) } : given
    if (item === undefined || !('expiresAt' in item) || typeof item.expiresAt !== 'number') return item
    return { ...item, expiresAt: Math.min(item.expiresAt + byMs, Number.MAX_SAFE_INTEGER) }
  })
}

const isRun = (item: { readonly type?: unknown } | undefined): item is Extract<Write, { type: 'run' }> =>
  item?.type === 'run'

const isHeadPut = (item: { readonly flags?: number } | undefined): item is { flags: number; value: Uint8Array } =>
  ((item?.flags ?? 0) & putFlags.typed) !== 0
