// Starts a cluster of three etcd processes, and sends gRPC requests to it. The requests are encoded here, without a
// gRPC library.
//
//   body    := 0 (not compressed) · length (uint32, big-endian) · message
//   message := fields of protocol buffers, all with numbers below 16
//
//   PutRequest        key 1 · value 2               RangeRequest    key 1 (linearizable unless `serializable` is set)
//   PutResponse       header 1                      RangeResponse   header 1 · kvs 2, each with a value 5
//   ResponseHeader    member 2 · revision 3         StatusResponse  header 1 · leader 4

import { execFile, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { hasEtcd, startEtcd } from '../../scripts/support/servers.mjs'

const lengthDelimited = 2
const varintWire = 0

function varint(number) {
  const bytes = []
  for (let rest = number; ; rest = Math.floor(rest / 128)) {
    if (rest < 128) return Buffer.from([...bytes, rest])
    bytes.push((rest % 128) | 0x80)
  }
}

function field(number, bytes) {
  const content = Buffer.from(bytes)
  return Buffer.concat([varint(number * 8 + lengthDelimited), varint(content.length), content])
}

function body(message) {
  const head = Buffer.alloc(5)
  head.writeUInt32BE(message.length, 1)
  return Buffer.concat([head, message])
}

/** The fields of a message by number, as bytes or BigInt. For a repeated field only the last value is kept. */
function fieldsOf(message) {
  const fields = new Map()
  let at = 0
  const number = () => {
    let value = 0n
    for (let shift = 0n; ; shift += 7n) {
      const byte = message[at++]
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
  }
  while (at < message.length) {
    const tag = Number(number())
    if (tag % 8 === varintWire) fields.set(tag >> 3, number())
    else {
      const length = Number(number())
      fields.set(tag >> 3, message.subarray(at, at + length))
      at += length
    }
  }
  return fields
}

const methods = { put: 'KV/Put', range: 'KV/Range', status: 'Maintenance/Status' }
const pathOf = (method) => `/etcdserverpb.${methods[method]}`

/** Calls a method, and resolves to the fields of the response. Rejects if gRPC reports an error. */
function callOn(session, method, message) {
  return new Promise((resolve, reject) => {
    const request = session.request({
      ':method': 'POST',
      ':path': pathOf(method),
      'content-type': 'application/grpc',
      te: 'trailers'
    })
    const chunks = []
    let status
    const note = (headers) => {
      status = headers['grpc-status'] ?? status
    }
    request.on('response', note)
    request.on('trailers', note)
    request.on('data', (chunk) => chunks.push(chunk))
    request.on('error', reject)
    request.on('end', () => {
      if (status === '0') resolve(fieldsOf(Buffer.concat(chunks).subarray(5)))
      else reject(new Error(`etcd answers ${method} with status ${status}`))
    })
    request.end(body(message))
  })
}

/** A failure of the connection also fails its calls. */
const sessionTo = (port) => connect(`http://127.0.0.1:${port}`).on('error', () => {})

function call(port, method, message) {
  const session = sessionTo(port)
  return callOn(session, method, message).finally(() => session.close())
}

/** One connection with the methods `get`, `set` and `disconnect`, as ioredis names them. */
export function clientOf(port) {
  const session = sessionTo(port)
  return {
    get: (key) => callOn(session, 'range', field(1, key)),
    set: (key, value) => callOn(session, 'put', Buffer.concat([field(1, key), field(2, value)])),
    disconnect: () => session.close()
  }
}

const nothing = Buffer.alloc(0)

async function untilAnswers(port) {
  const untilMs = performance.now() + 15_000
  for (;;) {
    try {
      const status = await call(port, 'status', nothing)
      if (status.get(4) !== undefined) return status
    } catch (error) {
      if (performance.now() > untilMs) throw error
    }
    if (performance.now() > untilMs) throw new Error('etcd elected no leader within 15 s.')
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

export const isThere = () => hasEtcd() && spawnSync('h2load', ['--version']).status === 0

/** Starts three members, and returns the client ports of the leader and of a follower. @see startEtcd */
export async function startThree(directory, relayTo) {
  const { members, stop } = await startEtcd(directory, { size: 3, relayTo })
  try {
    const statuses = await Promise.all(members.map(({ port }) => untilAnswers(port)))
    const leads = statuses.findIndex((status) => fieldsOf(status.get(1)).get(2) === status.get(4))
    return { leader: members[leads].port, follower: members[(leads + 1) % 3].port, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Writes the body of a request to a file for h2load, after testing it with one call. */
export async function makeRequest(directory, port, method, key, valueBytes) {
  const value = Buffer.alloc(valueBytes, 'x')
  const message = method === 'put' ? Buffer.concat([field(1, key), field(2, value)]) : field(1, key)
  const answer = await call(port, method, message)
  if (
    method === 'range' &&
    !fieldsOf(answer.get(2) ?? nothing)
      .get(5)
      ?.equals(value)
  ) {
    throw new Error('etcd does not have the value that was put.')
  }
  const file = join(directory, `etcd-${method}.body`)
  writeFileSync(file, body(message))
  return { method, file }
}

/** The current revision of the store, which each put increments by one. */
export async function revisionOf(port) {
  const answer = await call(port, 'range', field(1, 'revision'))
  return Number(fieldsOf(answer.get(1)).get(3))
}

/**
 * Runs h2load, and resolves to the requests per second. Rejects if a request has failed. It must not block: etcd logs each
 * slow request into a pipe of this process, and stops when that pipe is full.
 */
export async function runLoad(port, { method, file }, requests, connections) {
  const headers = ['-H', 'content-type: application/grpc', '-H', 'te: trailers']
  const url = `http://127.0.0.1:${port}${pathOf(method)}`
  const args = ['-n', requests, '-c', connections, '-m', 1, '-d', file, ...headers, url].map(String)
  const { stdout } = await promisify(execFile)('h2load', args)
  const succeeded = Number(/(\d+) succeeded/.exec(stdout)?.[1])
  if (succeeded !== requests) throw new Error(`h2load: ${succeeded} of ${requests} requests succeeded.\n${stdout}`)
  return Number(/([\d.]+) req\/s/.exec(stdout)?.[1])
}
