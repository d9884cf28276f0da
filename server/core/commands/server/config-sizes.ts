// The parameters of CONFIG that are sizes. They take the units of Redis: k, m and g for powers of 1 000, and kb, mb and
// gb for powers of 1 024.
import { availableMemoryBytes } from '../../../../lib/internal/base.ts'
import { redisBytes, subscriberLimits } from '../../../base/config/redis-parameters.ts'
import type { ServerView } from '../base/caller.ts'

type Change = (server: ServerView) => void

interface SizeParameter {
  readonly get: (server: ServerView) => number | string
  /** Returns the reason if the value is refused. */
  readonly set: (text: string) => Change | string
}

function sizeSetting(
  min: number,
  assign: (server: ServerView, bytes: number) => void,
  max: number = Number.MAX_SAFE_INTEGER
): SizeParameter['set'] {
  return (text) => {
    const bytes = redisBytes(text)
    if (bytes === undefined) return 'argument must be a memory value'
    if (bytes < min || bytes > max) return `argument must be between ${min} and ${max} inclusive`
    return (server) => assign(server, bytes)
  }
}

export const maxmemory: SizeParameter = {
  get: ({ activity }) => activity.quota.bytesMax,
  set: sizeSetting(0, ({ activity }, bytes) => {
    activity.quota.bytesMax = bytes
  })
}

export const queryBufferLimit: SizeParameter = {
  get: ({ limits }) => limits.requestBytesMax,
  set: sizeSetting(2 ** 20, ({ limits }, bytes) => {
    limits.requestBytesMax = bytes
  })
}

/** The store takes no value above 1 GiB. */
export const bulkLimit: SizeParameter = {
  get: ({ limits }) => limits.bulkBytesMax,
  set: sizeSetting(
    2 ** 20,
    ({ limits }, bytes) => {
      limits.bulkBytesMax = bytes
    },
    2 ** 30
  )
}

export const outputBufferLimit: SizeParameter = {
  get: ({ limits }) => `normal 0 0 0 slave 0 0 0 pubsub ${limits.pushedBytesMax} 0 0`,
  set: (text) => {
    const sizes = subscriberLimits(text)
    if (typeof sizes === 'string') return sizes
    return ({ limits }) => {
      limits.pushedBytesMax = sizes.at(-1) ?? limits.pushedBytesMax
    }
  }
}

export const sparseSketchLimit: SizeParameter = {
  get: ({ activity }) => activity.sparseSketchBytesMax,
  set: sizeSetting(0, ({ activity }, bytes) => {
    activity.sparseSketchBytesMax = bytes
  })
}

/** Requests and replies keep their shares of the total. */
const setClientMemory = sizeSetting(2 ** 20, ({ limits }, bytes) => {
  const share = limits.outputBytesTotalMax / (limits.inputBytesTotalMax + limits.outputBytesTotalMax)
  limits.outputBytesTotalMax = Math.max(1, Math.round(bytes * share))
  limits.inputBytesTotalMax = bytes - limits.outputBytesTotalMax
})

export const clientMemory: SizeParameter = {
  get: ({ limits }) => limits.inputBytesTotalMax + limits.outputBytesTotalMax,
  set: (text) => {
    if (!/^\d+%$/.test(text)) return setClientMemory(text)
    const share = Number.parseInt(text, 10) / 100
    if (share > 1) return 'percentage argument must be less or equal to 100'
    // The share is that of the real memory, because `maxmemory` limits data on disk.
    return setClientMemory(String(Math.floor(share * availableMemoryBytes())))
  }
}
