// Encodes and decodes messages with the codec of the transport, so that nodes do not share objects in memory.

import { entryPayloads } from '../../../cluster/member/log/payloads.ts'
import type { PeerMessage } from '../../../cluster/raft/types.ts'
import { ByteReader, ByteWriter } from '../../../cluster/transport/bytes.ts'
import { MessageCodec } from '../../../cluster/transport/message-codec.ts'

const codec = new MessageCodec(entryPayloads)

/** Returns a function that decodes a new copy of the message on each call. */
export function sent(message: PeerMessage): () => PeerMessage {
  const writer = new ByteWriter()
  codec.encode(message, writer)
  const bytes = Buffer.concat(writer.finish())
  const { kind, from, to } = message
  return () => codec.decode(kind, new ByteReader(Buffer.from(bytes)), { from, to })
}
