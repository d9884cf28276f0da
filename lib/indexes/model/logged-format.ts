// Tells which data format the records of indexes in a log record need, for a follower, which stores them unread.

import { type DataFormat, laterFormat } from '../../base/data-format.ts'
import { features } from '../../base/features.ts'
import { bytesOf, textOf } from '../../base/key-text.ts'
import { operationsOf } from '../../bytes/batch-reader.ts'
import { systemSpace } from '../../engine/write/spaces/space-records.ts'
import { formatOfDeclaration } from './declaration.ts'
import { jsonOf } from './document.ts'
import { type IndexRecord, recordPrefix } from './records.ts'

/** A text that each record with a declaration contains. A search for it is much faster than decoding the operations. */
const telltale = bytesOf('definition":{"')

export function formatOfRecord({ definition, neighbours, laterNulls }: IndexRecord): DataFormat {
  if (laterNulls === true) return features.storedNulls.format
  return laterFormat(formatOfDeclaration(definition), neighbours === true ? features.neighbours.format : 1)
}

export function formatOfRecords(payload: Uint8Array): DataFormat {
  if (!Buffer.from(payload.buffer, payload.byteOffset, payload.length).includes(telltale)) return 1
  let format: DataFormat = 1
  for (const operation of operationsOf(payload, true)) {
    if (operation.space !== systemSpace || operation.type !== 'put' || !textOf(operation.key).startsWith(recordPrefix))
      continue
    const record = jsonOf(Buffer.from(operation.value as Uint8Array)) as IndexRecord | undefined
    format = laterFormat(format, record ? formatOfRecord(record) : 1)
  }
  return format
}
