// All time and size limits of the transport. Times are in milliseconds, sizes in bytes.

export interface TransportLimits {
  /** The time from dialling to the TCP connection, including name resolution. */
  readonly dialMs: number
  /**
   * The time from a TCP connection to its hello or welcome, including TLS. It also limits the wait for a statement.
   */
  readonly handshakeMs: number
  /** The interval at which both sides of a connection send something. */
  readonly keepAliveMs: number
  /** A connection is closed if nothing was received for this long. */
  readonly silentMs: number
  /** The delay between two attempts to reach a peer, which doubles with each failure. */
  readonly backoffMsMin: number
  readonly backoffMsMax: number
  /** The maximum payload of one frame in each channel. */
  readonly helloBytesMax: number
  readonly controlBytesMax: number
  readonly logBytesMax: number
  /**
   * The maximum size of the messages of one kind that the operating system has not accepted yet, beside one long
   * message. Beyond it, messages are dropped.
   */
  readonly controlQueueBytesMax: number
  readonly logQueueBytesMax: number
  /** The maximum number and size of the unanswered calls on a connection between shards. One call may exceed the size. */
  readonly callsMax: number
  readonly callQueueBytesMax: number
  /** The maximum size of one chunk of a snapshot. */
  readonly chunkBytesMax: number
  /** The maximum size of the received snapshot chunks that are not processed yet. Beyond it, the sender has to wait. */
  readonly chunkQueueBytesMax: number
  /** The maximum number of connections that have not finished their handshake. */
  readonly handshakesMax: number
}

export const defaultTransportLimits: TransportLimits = {
  dialMs: 1_000,
  handshakeMs: 5_000,
  keepAliveMs: 250,
  silentMs: 1_500,
  backoffMsMin: 25,
  backoffMsMax: 500,
  helloBytesMax: 16 * 2 ** 10,
  controlBytesMax: 2 ** 20,
  // A batch of the database holds at most 1 GiB.
  logBytesMax: 2 ** 30 + 2 ** 20,
  controlQueueBytesMax: 2 ** 20,
  logQueueBytesMax: 64 * 2 ** 20,
  callsMax: 16_384,
  callQueueBytesMax: 32 * 2 ** 20,
  chunkBytesMax: 256 * 2 ** 10,
  chunkQueueBytesMax: 2 ** 20,
  handshakesMax: 128
}
