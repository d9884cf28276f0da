// Requests with very many arguments travel to the leader in chunks, each of which is encoded and decoded in a turn of
// its own. A million arguments at once would hold the event loops of both members for longer than an election takes.
//
// A chunk is a list of pieces in the encoding of peer messages. A piece is a request with its first arguments, or a
// list of further arguments.
import { setImmediate } from 'node:timers/promises'
import { decodePeerMessage, encodePeerMessage } from '../../base/peers/messages.ts'
import type { CommandRequest } from '../../base/protocol/description.ts'
import { isBytes, isListOf, isRequest } from './messages.ts'

type Piece = CommandRequest | Buffer[]

/** A chunk ends after about so many arguments. The name of a command counts as one. */
const chunkArguments = 8_192

export const hasManyArguments = (requests: readonly CommandRequest[]): boolean =>
  requests.reduce((count, { args }) => count + 1 + args.length, 0) > 2 * chunkArguments

export async function packRequests(requests: readonly CommandRequest[]): Promise<Buffer[]> {
  const chunks: Buffer[] = []
  const pieces: Piece[] = []
  let count = 0
  for (const request of requests) {
    for (let at = 0; at === 0 || at < request.args.length; at += chunkArguments) {
      const args = request.args.slice(at, at + chunkArguments)
      pieces.push(at === 0 ? { ...request, args } : args)
      count += 1 + args.length
      if (count < chunkArguments) continue
      chunks.push(await setImmediate(encodePeerMessage('forward', pieces.splice(0))))
      count = 0
    }
  }
  return [...chunks, encodePeerMessage('forward', pieces)]
}

/** Rejects if a chunk is invalid. The arguments are views into the chunks. */
export async function unpackRequests(chunks: readonly Buffer[]): Promise<CommandRequest[]> {
  const requests: CommandRequest[] = []
  let args: Buffer[] = []
  for (const chunk of chunks) {
    const pieces = await setImmediate(decodePeerMessage(chunk)?.body)
    if (!isListOf(pieces, isPiece)) throw new Error('A member has sent invalid requests.')
    for (const piece of pieces as Piece[]) {
      if (Array.isArray(piece)) args.push(...piece)
      else {
        args = [...piece.args]
        requests.push({ ...piece, args })
      }
    }
  }
  return requests
}

const isPiece = (value: unknown): boolean => isListOf(value, isBytes) || isRequest(value)
