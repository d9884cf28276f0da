// A socket of Node.js on a descriptor that a reactor has lent.
import { Socket, type SocketConstructorOpts } from 'node:net'
import type { DuplexOptions } from 'node:stream'
import native from '#native'
import { highWaterMark } from '../connection.ts'

/** Node.js closes its descriptor whenever it sees fit, so it gets a copy. */
export function socketOn(descriptor: number): Socket {
  const fd = native.duplicateSocket(descriptor)
  const options: SocketConstructorOpts & DuplexOptions = { fd, allowHalfOpen: true, highWaterMark }
  return new Socket({ ...options, readable: true, writable: true })
}

/**
 * Calls back after two whole turns of the event loop. If a client has hung up, the first reads its last bytes, and in the
 * second a socket of Node.js reports the end.
 */
export function whenEndIsRead(call: () => void): void {
  setImmediate(() => setImmediate(() => setImmediate(call)))
}
