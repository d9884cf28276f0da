// The work of `replace` that runs in child processes: the load of the data, and the relay, which would delay the timed
// writes if it shared their event loop.

import { constants, setPriority } from 'node:os'
import { open } from '../../../dist/lib/index.js'
import { Relay } from '../../../scripts/support/relay.mjs'
import { Dataset } from '../../support/dataset.mjs'

/** @param {{ directory: string, shape: import('../../support/dataset.mjs').Shape }} options */
export async function load({ directory, shape }) {
  const data = new Dataset(shape)
  function* entries() {
    for (let i = 0; i < shape.entries; i++) yield [data.key(i), data.value(i, 0)]
  }
  const db = await open(directory, { valueEncoding: 'buffer' })
  await db.load(entries())
  await db.close()
}

const relay = new Relay()

/**
 * The relay stands for the network, which takes no processor from the voters.
 *
 * @param {number} targetPort
 */
export function listen(targetPort) {
  setPriority(constants.priority.PRIORITY_LOW)
  return relay.listen(targetPort)
}

/** @param {number} bytes */
export const holdAfter = (bytes) => relay.holdAfter(bytes)
export const release = () => relay.release()
export const cut = () => relay.cut()
export const bytes = () => relay.bytes()
