// The encoding of the statements that nodes exchange before a cluster exists.
//
//   statement := member · holdsData flag · wantsToLead flag · count varint · record · fault text ("" for none) · versions
//   versions  := nothing if both are 1 | version of the node varint · version of the plan varint
//   record    := flag 0 | flag 1 · isFormed flag · clusterId text · round varint · firstCampaigner varint ·
//                dataHolder varint · list of member

import { ByteReader, ByteWriter } from '../../transport/bytes.ts'
import { clusterIdBytesMax } from '../../transport/identity.ts'
import { readMember, writeMember } from '../../transport/identity-codec.ts'
import { type BootstrapRecord, type Statement, versionField } from './bootstrap.ts'

const faultBytesMax = 64 * 2 ** 10

export function encodeStatement({ candidate, count, record, fault }: Statement): Buffer {
  const writer = new ByteWriter()
  writeMember(candidate, writer)
  writer.flag(candidate.holdsData)
  writer.flag(candidate.wantsToLead)
  writer.varint(count)
  writer.flag(record !== undefined)
  if (record !== undefined) writeRecord(record, writer)
  writer.text(fault ?? '')
  if (candidate.version !== undefined) {
    writer.varint(candidate.version)
    writer.varint(record?.plan.version ?? 1)
  }
  return Buffer.concat(writer.finish())
}

/** Throws a TransportFault if the bytes are not a statement. Bytes that a later version adds at the end are ignored. */
export function decodeStatement(bytes: Buffer): Statement {
  const reader = new ByteReader(bytes)
  const member = readMember(reader)
  const candidate = { ...member, holdsData: reader.flag(), wantsToLead: reader.flag() }
  const count = reader.varint()
  const record = reader.flag() ? readRecord(reader) : undefined
  const fault = reader.text(faultBytesMax)
  const [own, planned] = reader.left === 0 ? [1, 1] : [reader.varint(), reader.varint()]
  return {
    candidate: { ...candidate, ...versionField(own) },
    count,
    record: record && { ...record, plan: { ...record.plan, ...versionField(planned) } },
    fault: fault === '' ? undefined : fault
  }
}

function writeRecord({ plan, isFormed }: BootstrapRecord, writer: ByteWriter): void {
  writer.flag(isFormed)
  writer.text(plan.clusterId)
  writer.varint(plan.round)
  writer.varint(plan.firstCampaigner)
  writer.varint(plan.dataHolder)
  writer.varint(plan.members.length)
  for (const member of plan.members) writeMember(member, writer)
}

function readRecord(reader: ByteReader): BootstrapRecord {
  const isFormed = reader.flag()
  const clusterId = reader.text(clusterIdBytesMax)
  const round = reader.varint()
  const firstCampaigner = reader.varint()
  const dataHolder = reader.varint()
  const members = reader.list(() => readMember(reader))
  return { isFormed, plan: { clusterId, round, members, firstCampaigner, dataHolder } }
}
