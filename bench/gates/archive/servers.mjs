// The S3 servers of the benchmark `archive`, all on loopback.

import { once } from 'node:events'
import { createServer, request as httpRequest } from 'node:http'
import { PassThrough, pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { createBucket, launch, program } from '../../../scripts/support/seaweed.mjs'

const credentials = { accessKeyId: 'BENCHMARK', secretAccessKey: 'benchmark-secret' }
const optionsOf = (endpoint) => ({ endpoint, region: 'us-east-1', credentials })

/** The section `archive` of a server's configuration for a store, with further keys. */
export function configOf({ url, options: { endpoint, region, credentials } }, more = {}) {
  const { accessKeyId, secretAccessKey } = credentials
  return { archive: { url, endpoint, region, access_key_id: accessKeyId, secret_access_key: secretAccessKey, ...more } }
}

async function serve({ url, options: given }, answer) {
  const server = createServer((request, response) => answer(request, response).catch(() => response.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http://127.0.0.1:${server.address().port}`
  const options = { ...optionsOf(endpoint), ...given, endpoint }
  return { url, options, stop: () => server.close().closeAllConnections() }
}

export async function startSeaweed() {
  if (program() === '') throw new Error('SeaweedFS needs micromamba, or the path of weed in SEAWEEDFS.')
  const server = await launch(credentials)
  return {
    url: `s3://${await createBucket(server, credentials)}`,
    options: optionsOf(server.endpoint),
    stop: server.stop
  }
}

const xml = (name, ...contents) => `<${name}>${contents.join('')}</${name}>`
const keptBytes = 64 << 10

function listOf(objects, query) {
  const isListed = (key) => key.startsWith(query.get('prefix')) && key > (query.get('start-after') ?? '')
  const contents = [...objects.keys()]
    .filter(isListed)
    .sort()
    .map((key) =>
      xml(
        'Contents',
        xml('Key', key),
        xml('Size', objects.get(key).size),
        xml('LastModified', new Date().toISOString())
      )
    )
  return xml('ListBucketResult', xml('IsTruncated', false), ...contents)
}

/** The reply to a GET of an object that is kept whole. */
function rangeOf({ size, pieces }, range) {
  const [first, last] = range.match(/\d+/g).map(Number)
  const end = Math.min(size, last + 1)
  let offset = 0
  const body = pieces.flatMap((piece) => {
    const start = offset
    offset += piece.length
    return offset > first && start < end ? piece.subarray(Math.max(0, first - start), end - start) : []
  })
  return [206, body, { 'content-range': `bytes ${first}-${end - 1}/${size}`, 'content-length': end - first }]
}

/**
 * Receives all bytes, but keeps only the start of each object, unless `keepsAll` is set. `msFor` gives the least duration
 * of a request that carries so many bytes.
 */
export function startSink({ keepsAll = false, msFor = () => 0 } = {}) {
  const objects = new Map()
  return serve({ url: 's3://sink' }, async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url, 'http://sink')
    const startMs = performance.now()
    const key = pathname.slice('/sink/'.length)
    const [known, received] = [objects.get(key), { size: 0, pieces: [] }]
    request.on('data', (piece) => {
      if (keepsAll || received.size < keptBytes) received.pieces.push(piece)
      received.size += piece.length
    })
    await once(request, 'end')
    const reply = async (status, body = [], headers = {}) => {
      const leftMs = startMs + msFor(headers['content-length'] ?? received.size) - performance.now()
      if (leftMs > 0) await sleep(leftMs)
      response.writeHead(status, { etag: '"0"', ...headers })
      for (const piece of [body].flat()) response.write(piece)
      response.end()
    }
    if (key === '') return reply(200, listOf(objects, query))
    if (query.has('uploads')) return reply(200, xml('InitiateMultipartUploadResult', xml('UploadId', 1)))
    if (request.method === 'POST') return reply(200, xml('CompleteMultipartUploadResult', xml('ETag', 0)))
    if (request.method === 'GET' && known && keepsAll) return reply(...rangeOf(known, request.headers.range))
    if (request.method === 'GET')
      return known ? reply(200, Buffer.concat(known.pieces)) : reply(404, xml('Error', xml('Code', 'NoSuchKey')))
    if (known && request.headers['if-none-match']) return reply(412)
    if (request.method === 'DELETE') objects.delete(key)
    else if (query.get('partNumber') > 1) {
      known.size += received.size
      if (keepsAll) known.pieces.push(...received.pieces)
    } else objects.set(key, received)
    return reply(request.method === 'DELETE' ? 204 : 200)
  })
}

/**
 * Passes requests on to a store. `faultOf` sees each, and returns 'down', 'slow', '503' or undefined. The bodies of a request
 * and of its reply each pass through a stream that `carrierOf` makes for the request.
 */
export function startProxy(store, faultOf, slowMs, carrierOf = () => new PassThrough()) {
  return serve(store, async (request, response) => {
    const fault = faultOf(request)
    if (fault === 'down') return response.destroy()
    if (fault === '503') return response.writeHead(503).end(xml('Error', xml('Code', 'SlowDown')))
    if (fault === 'slow') await sleep(slowMs)
    const { method, headers, url } = request
    const passed = httpRequest(store.options.endpoint + url, { method, headers })
    const endOn = (error) => error && response.destroy()
    pipeline(request, carrierOf(request), passed, endOn)
    const [reply] = await once(passed.on('error', endOn), 'response')
    return pipeline(reply, carrierOf(request), response.writeHead(reply.statusCode, reply.headers), endOn)
  })
}
