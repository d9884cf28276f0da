// All limits that protect the server from its clients, with their defaults: sizes, numbers and times.
import { heapCosts } from '../../../lib/internal/base.ts'
import { clientHeapBytesMax, scriptBytesForMemory, valueBytesForMemory } from '../../base/protocol/long-arguments.ts'
import type { RequestLimits } from '../../base/protocol/request.ts'

export interface Limits extends RequestLimits {
  /** The longest line of the line protocol without its line break: command, key and value together. */
  readonly lineBytesMax: number
  /** The longest argument of a RESP request. */
  readonly bulkBytesMax: number
  /** The largest number of arguments of a RESP request, with its name. */
  readonly argumentsMax: number
  /** The largest total size of the arguments of a RESP request. */
  readonly requestBytesMax: number
  readonly connectionsMax: number
  /** Replies are written to the socket once this many bytes are ready. */
  readonly replyBytesMax: number
  /** The largest number of operations in one batch. */
  readonly batchMax: number
  /**
   * The largest number of keys in one lookup. With the length of the longest value it bounds the memory of a lookup.
   */
  readonly lookupMax: number
  /** The number of keys in a connection's first lookup, when the length of its values is not known yet. */
  readonly firstLookupMax: number
  /** The number of SCAN cursors that the server remembers. */
  readonly cursorsMax: number
  /** The number of prefixes that one connection may track; with 0, only their memory is limited. */
  readonly prefixesMax: number
  /** A subscriber with more unread messages than this is disconnected; 0 means never. */
  readonly pushedBytesMax: number
  /** The time a client has to close its side after the last reply is sent. */
  readonly lingerMs: number
  /**
   * The number of input bytes that are decoded at a time. Decoded requests take several times the memory of their
   * bytes.
   */
  readonly chunkBytesMax: number
  /** The time from the connection to a successful login, with the TLS handshake; with 0, see `fallbackHandshakeMs`. */
  readonly handshakeMs: number
  /** The time for a request to arrive completely, plus one millisecond for each byte of it; 0 means no limit. */
  readonly requestMs: number
  /** A client that takes none of its replies for this time is disconnected; 0 means never. */
  readonly stalledMs: number
  /** A connection without a request for this time is closed; 0 means never. */
  readonly idleMs: number
  /** The silence after which TCP keepalive probes a new connection; 0 means never. */
  readonly keepAliveSeconds: number
  /** A script is stopped after this time; 0 means never. */
  readonly scriptMs: number
  /** The memory of a script, from which its other limits follow (lua/limits.ts). */
  readonly scriptBytesMax: number
  /** From this run on, a script is compiled; 0 means never. */
  readonly scriptHotRuns: number
  /** The totals of all connections: unanswered requests, and unsent replies (memory.ts). */
  readonly inputBytesTotalMax: number
  readonly outputBytesTotalMax: number
}

/** The defaults that depend on the memory of the machine or container. */
export function limitsForMemory(
  memoryBytes?: number
): Pick<Limits, 'bulkBytesMax' | 'requestBytesMax' | 'argumentsMax' | 'inputBytesTotalMax' | 'outputBytesTotalMax'> {
  const bulkBytesMax = valueBytesForMemory(memoryBytes)
  return {
    bulkBytesMax,
    requestBytesMax: 2 * bulkBytesMax,
    // An argument takes about 128 bytes of the heap.
    argumentsMax: Math.max(2 ** 20, Math.floor(bulkBytesMax / 64)),
    inputBytesTotalMax: bulkBytesMax,
    outputBytesTotalMax: Math.max(32 * 2 ** 20, Math.floor(bulkBytesMax / 2))
  }
}

export const defaultLimits: Limits = {
  ...limitsForMemory(),
  argumentsMax: Math.min(limitsForMemory().argumentsMax, Math.floor(clientHeapBytesMax / heapCosts.buffer)),
  lineBytesMax: 2 ** 20,
  hasSettings: true,
  connectionsMax: 1_000,
  replyBytesMax: 64 * 2 ** 10,
  batchMax: 1_000,
  lookupMax: 128,
  firstLookupMax: 16,
  lingerMs: 1_000,
  chunkBytesMax: 16 * 2 ** 10,
  handshakeMs: 0,
  requestMs: 0,
  stalledMs: 0,
  idleMs: 0,
  keepAliveSeconds: 300,
  scriptMs: 0,
  scriptBytesMax: scriptBytesForMemory(),
  scriptHotRuns: 10,
  cursorsMax: 100_000,
  prefixesMax: 0,
  pushedBytesMax: 32 * 2 ** 20
}

/** If writes wait for a sync or a commit, this much input of a connection can share one wait. */
export const joinedBytesMax: number = 256 * 2 ** 10

/**
 * Unless `handshakeMs` is set, this limits a TLS handshake, and the time to log in while connections are scarce, so that
 * strangers cannot keep all of them.
 */
export const fallbackHandshakeMs = 10_000

/** Limits for requests before the login, so that an unauthenticated client can occupy little memory. */
export const earlyLimits: RequestLimits = {
  lineBytesMax: 16 * 2 ** 10,
  bulkBytesMax: 16 * 2 ** 10,
  argumentsMax: 10,
  requestBytesMax: 160 * 2 ** 10
}

/** An unauthenticated connection is closed after this many bytes of replies. */
export const earlyReplyBytesMax = 2 ** 10
