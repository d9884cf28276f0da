// Writes a stream in the format of Redis 7.0 (read-stream.ts). Redis keeps the nodes as they are, so they have about the
// size that it would give them.
import type { Steps } from '../../lib/base/source.ts'
import { damaged } from '../../lib/collections/head.ts'
import { drain, fetched, type Reader } from '../../lib/collections/store.ts'
import type { StreamEntry } from '../../lib/collections/streams/entries.ts'
import { type Group, groupsOf } from '../../lib/collections/streams/group.ts'
import type { StreamId } from '../../lib/collections/streams/ids.ts'
import type { Stream } from '../../lib/collections/streams/stream.ts'
import { Listpack } from './listpack.ts'
import type { RdbOutput } from './output.ts'
import { entryFlags } from './read-stream.ts'

const nodeMax = { entries: 100, bytes: 4_096 } as const

export function* writeStream(output: RdbOutput, stream: Stream): Steps<void> {
  const { store, size } = stream
  // The number of nodes comes first, so all but the last have the same number of entries.
  const fitting = Math.floor((nodeMax.bytes * size) / Math.max(1, yield* stream.estimateEntryBytes()))
  const perNode = Math.max(1, Math.min(nodeMax.entries, fitting))
  output.length(Math.ceil(size / perNode))
  for (let start = 0; start < size; start += perNode)
    yield* writeNode(output, stream, start, Math.min(size, start + perNode))
  output.length(size)
  const [firstId, groups] = yield* fetched(store, () => [stream.firstId, groupsOf(stream)] as const)
  for (const id of [stream.lastId, firstId, stream.maxDeletedId]) writeId(output, id)
  output.uint64(stream.entriesAdded)
  output.length(groups.count)
  yield* writeEach(groups.reader, (group) => writeGroup(output, group))
}

function* writeNode(output: RdbOutput, stream: Stream, start: number, end: number): Steps<void> {
  const listpack = new Listpack(output)
  let base: StreamEntry | undefined
  yield* drain(stream.reader({ start, end }), (entry) => {
    const { id, fields } = entry
    if (base === undefined) {
      base = entry
      for (const count of [end - start, 0, fields.length / 2]) listpack.add(count)
      for (let i = 0; i < fields.length; i += 2) listpack.add(fields[i] as Buffer)
      listpack.add(0)
    }
    const names = base.fields
    const hasBaseFields =
      names.length === fields.length && fields.every((field, i) => i % 2 === 1 || field.equals(names[i] as Buffer))
    listpack.add(hasBaseFields ? entryFlags.hasBaseFields : 0)
    for (const at of [0, 8]) listpack.add(BigInt.asIntN(64, id.readBigUInt64BE(at) - base.id.readBigUInt64BE(at)))
    if (!hasBaseFields) listpack.add(fields.length / 2)
    for (const [i, field] of fields.entries()) {
      if (hasBaseFields && i % 2 === 0) output.count(field.length)
      else listpack.add(field)
    }
    listpack.add(hasBaseFields ? 3 + fields.length / 2 : 4 + fields.length)
    stream.store.spend(2 + fields.length)
  })
  output.string((base as StreamEntry).id)
  listpack.write()
}

function* writeGroup(output: RdbOutput, group: Group): Steps<void> {
  const { store, key } = group.stream
  const [pending, consumers] = yield* fetched(store, () => [group.pending(), group.consumers()] as const)
  output.string(group.name)
  writeId(output, group.lastId)
  output.uint64(BigInt.asUintN(64, group.entriesRead ?? -1n))
  output.length(pending.count)
  yield* drain(pending.reader, ({ id, deliveredAt, deliveries }) => {
    output.raw(id)
    output.time(deliveredAt)
    output.uint64(deliveries)
    store.spend(2)
  })
  output.length(consumers.count)
  let owned = 0
  yield* writeEach(consumers.reader, function* (consumer) {
    const { count, reader } = yield* fetched(store, () => group.pending({ consumer }))
    output.string(consumer.name)
    output.time(consumer.seenAt)
    output.length(count)
    owned += count
    yield* drain(reader, ({ id }) => {
      output.raw(id)
      store.spend(5)
    })
  })
  if (owned !== pending.count) throw damaged(key, 'the pending entries of a group do not match those of its consumers')
}

function* writeEach<Element>(reader: Reader<Element>, write: (element: Element) => Steps<void>): Steps<void> {
  for (let some = yield* reader(); some !== undefined; some = yield* reader())
    for (const element of some) yield* write(element)
}

function writeId(output: RdbOutput, id: StreamId): void {
  for (const at of [0, 8]) output.uint64(id.readBigUInt64BE(at))
}
