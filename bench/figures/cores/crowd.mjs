// Many connections, each of which sends its next request when the previous one is answered.

import { once } from 'node:events'
import { connect } from 'node:net'
import { connect as connectTls, createSecureContext } from 'node:tls'

const [minus, lineFeed] = Buffer.from('-\n')
/** The step through the requests. It is a prime, so all of them are sent. */
const stride = 7919

/**
 * Runs the work meanwhile, and passes it a function that counts the replies so far. Rejects if a reply is an error.
 * REQUIRES: each reply is short enough to arrive in one piece.
 *
 * @param {{ port: number, ca?: Buffer }} server With `ca`, the connections use TLS.
 * @param {number} count of the connections
 * @param {readonly Buffer[]} requests
 */
export async function withCrowd({ port, ca }, count, requests, work) {
  const buffer = Buffer.alloc(4096)
  const sockets = []
  const secureContext = ca && createSecureContext({ ca })
  let [answered, next] = [0, 0]
  const { promise: failed, reject: fail } = Promise.withResolvers()
  const send = (socket) => {
    next = (next + stride) % requests.length
    socket.write(requests[next])
  }
  const open = async () => {
    const callback = (length) => {
      if (buffer[0] === minus || buffer[length - 1] !== lineFeed)
        fail(new Error(`The server has replied: ${buffer.toString('latin1', 0, length)}`))
      answered++
      send(socket)
    }
    const options = { host: '127.0.0.1', port, noDelay: true, onread: { buffer, callback } }
    const socket = ca === undefined ? connect(options) : connectTls({ ...options, secureContext })
    sockets.push(socket.on('error', fail))
    await once(socket, ca === undefined ? 'connect' : 'secureConnect')
  }
  try {
    while (sockets.length < count) await Promise.race([open(), failed])
    sockets.forEach(send)
    return await Promise.race([work(() => answered), failed])
  } finally {
    for (const socket of sockets) socket[ca === undefined ? 'resetAndDestroy' : 'destroy']()
  }
}
