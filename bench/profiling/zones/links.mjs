// The relays of `zones`. They run in a child process, because the callers would delay their timers.

import { Relay } from '../../../scripts/support/relay.mjs'

/** @param {{ port: number, delayMs: number }} link */
export function listen({ port, delayMs }) {
  const relay = new Relay()
  relay.delayMs = delayMs
  return relay.listen(port)
}
