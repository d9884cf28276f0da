// Sends one HTTP request. `fetch` does not fit: it cannot tell a slow upload from a stalled one, and frameworks replace
// it with a version that caches.

import { type ClientRequest, request as httpRequest, type IncomingHttpHeaders } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { onAbort } from '../../../base/abort.ts'
import { timers } from '../../../base/timers.ts'
import { lookupCause, resolvedRequest } from '../../../names/dialling.ts'
import { inParts, paced, sizeOf } from '../chunks.ts'

export interface HttpRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  readonly url: URL
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: readonly Uint8Array[]
  /** The longest time without progress. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
  /** Avoids the global agent of Node.js, which may use a proxy. */
  readonly isDirect?: boolean
  /** The request stops keeping the process alive when it makes no progress. */
  readonly isBackground?: boolean | undefined
}

export interface HttpReply {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer[]
}

const replyBytesMax = 16 << 20
const writeBytes = 128 << 10
const backgroundSilenceMs = 1000

export const bodyText = ({ body }: HttpReply): string => Buffer.concat(body).toString()

/** Why `send` has rejected. The error of a host with several addresses has only a code. */
export const reasonOf = (error: unknown): string =>
  (error as Error).message || String((error as { code?: string }).code)

/** Resolves with the whole reply, whatever its status. Follows no redirect. */
export function send({
  method,
  url,
  headers,
  body = [],
  timeoutMs,
  signal,
  isDirect,
  isBackground
}: HttpRequest): Promise<HttpReply> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const request = resolvedRequest(url.hostname, (lookup) =>
      (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, {
        ...lookup,
        method,
        headers: { ...headers, ...((method === 'PUT' || method === 'POST') && { 'content-length': sizeOf(body) }) },
        ...(isDirect && { agent: false })
      })
    )
    const stop = (): void => {
      watchdog.stop()
      silence?.stop()
      stopListening()
    }
    const fail = (error: unknown): void => {
      stop()
      request.destroy()
      reject(error)
    }
    const watchdog = startWatchdog(timeoutMs, () => {
      const cause = request.socket?.connecting ? lookupCause(url.hostname) : undefined
      fail(new Error(cause ?? `no answer within ${timeoutMs} ms`))
    })
    const silence = isBackground ? startWatchdog(backgroundSilenceMs, () => request.socket?.unref()) : undefined
    const onProgress = (): void => {
      watchdog.reset()
      silence?.reset()
    }
    const stopListening = onAbort(signal, () => fail(new Error('aborted')))
    request.on('error', fail).on('response', (response) => {
      const chunks: Buffer[] = []
      let size = 0
      response.on('error', () => fail(new Error('the connection ended within the reply')))
      response.on('data', (chunk: Buffer) => {
        onProgress()
        chunks.push(chunk)
        size += chunk.length
        if (size > replyBytesMax) fail(new Error('the reply is too long'))
      })
      response.on('end', () => {
        stop()
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body: chunks })
        // A server may refuse a request before it has read the body.
        if (!request.writableEnded || request.writableLength > 0) request.destroy()
      })
    })
    writeBody(request, body, onProgress).catch(fail)
  })
}

async function writeBody(request: ClientRequest, body: readonly Uint8Array[], onProgress: () => void): Promise<void> {
  // A socket that takes each write at once would never let the event loop continue.
  for await (const { chunks, isLast } of inParts(paced(body), writeBytes)) {
    if (request.destroyed) return
    const written = chunks.map((chunk) => new Promise((resolve) => request.write(chunk, resolve)))
    if (isLast) request.end()
    await Promise.all(written)
    onProgress()
  }
}

function startWatchdog(timeoutMs: number, onTimeout: () => void): { reset(): void; stop(): void } {
  let progressMs = timers.monotonicMs()
  const check = (): void => {
    const leftMs = progressMs + timeoutMs - timers.monotonicMs()
    if (leftMs > 0) cancelTimer = timers.after(leftMs, check)
    else onTimeout()
  }
  let cancelTimer = timers.after(timeoutMs, check)
  return {
    reset: () => {
      progressMs = timers.monotonicMs()
    },
    stop: () => cancelTimer()
  }
}
