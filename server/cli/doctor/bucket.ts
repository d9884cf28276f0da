// Checks whether a bucket can hold an archive, and what can be restored from it.

import { archiveSpans, type BucketOptions } from '../../../lib/index.ts'
import { openBucket } from '../../../lib/internal/tools.ts'
import { spanText } from '../../tooling/local/bucket.ts'
import { keyErrorText } from '../../tooling/local/database-errors.ts'
import { codeOf, messageOf } from '../../tooling/terminal/exit.ts'
import { placeFindings } from './copies.ts'
import { bad, type Finding, warning, well } from './finding.ts'

/** Rejects if the URL or an option is invalid. */
export async function bucketFindings(url: string, options: BucketOptions): Promise<Finding[]> {
  const bucket = openBucket(url, { ...options, requireConditionalWrites: true })
  const refused = options.requireConditionalWrites === false ? warning : bad
  const writes = bucket.checkConditionalWrites().then(
    () => well('writes', 'the bucket takes writes, and keeps two writers apart'),
    (error: unknown) => (codeOf(error) === 'VARVE_UNSUPPORTED' ? refused : bad)('writes', messageOf(error))
  )
  const empty = warning('archive', 'no moment can be restored yet')
  const archive = archiveSpans(url, options).then(
    (spans) => (spans.length === 0 ? [empty] : spans.map((span) => well('archive', spanText(span)))),
    (error: unknown) => {
      if (codeOf(error) === 'VARVE_NOT_FOUND') return [empty]
      return [bad('archive', codeOf(error) === 'VARVE_ENCRYPTION_KEY' ? keyErrorText(error) : messageOf(error))]
    }
  )
  // The check of the archive reports why it cannot be read.
  const encryption = placeFindings(url, options).catch(() => [])
  return [await writes.finally(() => bucket.close()), ...(await archive), ...(await encryption)]
}
