// The limits of the REST API: the size of one request, and the work in one turn of the event loop.

import { sliceUnits } from '../../../lib/internal/base.ts'

export const bodyBytesMax = 16 * 2 ** 20
export const wordsMax = 250_000
export const commandsMax = 20_000
/** For all replies to one request, or for one message. */
export const replyBytesMax = 32 * 2 ** 20
/** The approximate memory of an argument or an item of a reply, without its bytes. */
export const itemBytes = 128
/** Long strings are converted in pieces of this size. A multiple of 3 needs no padding in base64. */
export const pieceBytes = 24 * 2 ** 10
/** Replies are parsed in chunks of this size. One with short items takes about a millisecond. */
export const parsedBytesMax = 8 * 2 ** 10

/** The units of work for one item of this size. A slice has room for two pieces. */
export const unitsOfItem = (bytes: number): number => ((bytes + itemBytes) * sliceUnits) / (2 * pieceBytes)
