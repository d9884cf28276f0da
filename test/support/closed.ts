// Waits for the end of a connection that its peer may reset.
import type { Socket } from 'node:net'

/**
 * Resolves when the socket has closed, also after an error. A server that closes with unread input resets the
 * connection, and libuv 1.52 and later report that even after a reply. `once(socket, 'close')` would reject then.
 */
export function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.on('error', () => {}).once('close', () => resolve()))
}
