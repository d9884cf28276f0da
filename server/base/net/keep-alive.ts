// TCP keepalive, by which the system ends a connection whose other side has vanished without closing it.
import type { Socket } from 'node:net'

/** The silence before the first probe. The ports for clients use `limits.tcp_keepalive` instead. */
const keepAliveMs = 30_000

/** The longest silence that Linux accepts. */
export const keepAliveSecondsMax = 32_767

/** Options for `createServer` of `node:net`, `node:tls` and `node:http`. */
export const keepAliveOptions = { keepAlive: true, keepAliveInitialDelay: keepAliveMs } as const

/** For a socket that is connecting. If the system refused the option before it is connected, connecting would fail. */
export function withKeepAlive<Dialled extends Socket>(socket: Dialled): Dialled {
  return socket.once('connect', () => socket.setKeepAlive(true, keepAliveMs))
}
