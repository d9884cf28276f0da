// Writes the body of a response in slices, with backpressure.
import type { ServerResponse } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SliceCounter } from '../../../lib/internal/base.ts'
import type { Share } from './budget.ts'
import { unitsOfItem } from './limits.ts'

/** A client that reads nothing for this time is disconnected, because its replies take memory that all share. */
const stalledMs = 30_000
/** Linux reports room only when a third of the send buffer is free, so the progress of a reader shows late. */
const slowReaderTicks = 10

export function setHead(response: ServerResponse, status: number, type = 'application/json'): void {
  response.statusCode = status
  response.setHeader('content-type', `${type}; charset=utf-8`)
  response.setHeader('cache-control', 'no-store')
  response.setHeader('x-content-type-options', 'nosniff')
}

export function refuse(response: ServerResponse, status: number, error: string): void {
  setHead(response, status)
  if (status === 401) response.setHeader('www-authenticate', 'Bearer')
  if (status === 405) response.setHeader('allow', 'GET, POST, PUT')
  response.end(JSON.stringify({ error }))
}

/** Returns early if the client is gone. */
export async function send(
  response: ServerResponse,
  pieces: Iterable<string>,
  isLast: boolean,
  share: Share
): Promise<void> {
  const slices = new SliceCounter()
  let text = ''
  for (const piece of pieces) {
    text += piece
    if (!slices.endsWith(unitsOfItem(piece.length))) continue
    await write(response, text, share)
    await nextTurn()
    if (response.destroyed) return
    text = ''
  }
  if (isLast) response.end(text)
  else await write(response, text, share)
}

function write(response: ServerResponse, text: string, share: Share): Promise<void> | undefined {
  share.moved(text.length)
  if (response.destroyed || response.write(text)) return undefined
  return new Promise((resolve) => {
    share.delay = { cause: 'client', ticksMax: slowReaderTicks, cut: () => response.destroy() }
    const timer = setTimeout(share.delay.cut, stalledMs)
    const resume = (): void => {
      share.delay = undefined
      clearTimeout(timer)
      response.off('drain', resume).off('close', resume)
      resolve()
    }
    response.on('drain', resume).on('close', resume)
  })
}
