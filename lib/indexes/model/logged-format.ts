// Tells which data format the records of indexes in a log record need, for a follower, which stores them unread.

import { baseFormat, type DataFormat, laterFormat } from '../../base/data-format.ts'
import { features } from '../../base/features.ts'
import { bytesOf, textOf } from '../../base/key-text.ts'
import { operationsOf } from '../../bytes/batch-reader.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import { formatOfDeclaration } from './declaration.ts'
import { jsonOf } from './document.ts'
import { type IndexRecord, recordPrefix } from './records.ts'

/** A text that each record with a declaration contains. A search for it is much faster than decoding the operations. */
const telltale = bytesOf('definition":{"')

export const formatOfRecord = ({ definition, laterNulls }: IndexRecord): DataFormat =>
  laterNulls === true ? features.storedNulls.format : formatOfDeclaration(definition)

export function formatOfRecords(payload: Uint8Array): DataFormat {
  if (!Buffer.from(payload.buffer, payload.byteOffset, payload.length).includes(telltale)) return baseFormat
  let format: DataFormat = baseFormat
  for (const operation of operationsOf(payload, true)) {
    if (operation.space !== systemSpace || operation.type !== 'put' || !textOf(operation.key).startsWith(recordPrefix))
      continue
    const record = jsonOf(Buffer.from(operation.value as Uint8Array)) as IndexRecord | undefined
    if (record) format = laterFormat(format, formatOfRecord(record))
  }
  return format
}
