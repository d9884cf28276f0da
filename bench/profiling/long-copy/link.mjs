// Link: the way to the bucket in `long_copy`. It has the latency and the rate of S3, counts the bytes of tables, and goes
// down at a chosen count, whatever the speed of the machine.

import { Transform } from 'node:stream'
import { startProxy } from '../../gates/archive/servers.mjs'

export const latencyMs = 50
export const bytesPerMs = 60_000
/** A connection may be this far ahead of its rate, because timers are coarse. */
const burstMs = 4

export class Link {
  isDown = false
  bytes = 0
  /** @type {Map<string, number>} The most bytes that one request has carried of each part of a table. */
  #parts = new Map()
  /** @type {{ bytes: number, resolve: () => void } | undefined} */
  #failure

  /** Resolves to the store as its clients see it. */
  start(store) {
    const faultOf = () => (this.isDown ? 'down' : 'slow')
    return startProxy(store, faultOf, latencyMs, (request) => this.#carrier(request))
  }

  reset() {
    this.isDown = false
    this.bytes = 0
    this.#parts.clear()
  }

  get repeatedBytes() {
    return [...this.#parts.values()].reduce((left, bytes) => left - bytes, this.bytes)
  }

  /** @param {number} bytes */
  goDownAt(bytes) {
    return new Promise((resolve) => {
      this.#failure = { bytes, resolve }
    })
  }

  /** @param {import('node:http').IncomingMessage} request */
  #carrier({ url, headers }) {
    const { pathname, searchParams } = new URL(url, 'http://bucket')
    const part = `${pathname} ${searchParams.get('partNumber')} ${headers.range}`
    let bytes = 0
    let startMs
    const transform = (chunk, _, next) => {
      if (this.isDown) return next(new Error('The link is down.'))
      startMs ??= performance.now()
      bytes += chunk.length
      if (pathname.endsWith('.sst')) this.#count(part, bytes, chunk.length)
      const aheadMs = startMs + bytes / bytesPerMs - performance.now()
      return aheadMs > burstMs ? setTimeout(next, aheadMs, null, chunk) : next(null, chunk)
    }
    return new Transform({ transform, highWaterMark: 1 << 18 })
  }

  #count(part, partBytes, bytes) {
    this.bytes += bytes
    this.#parts.set(part, Math.max(this.#parts.get(part) ?? 0, partBytes))
    if (this.#failure === undefined || this.bytes < this.#failure.bytes) return
    this.isDown = true
    this.#failure.resolve()
    this.#failure = undefined
  }
}
