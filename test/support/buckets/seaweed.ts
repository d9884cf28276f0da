// A real S3 server on loopback, which checks signatures (scripts/support/seaweed.mjs).
//
//   test.runIf(seaweed.isThere())('…', async () => {
//     await using s3 = await startSeaweed()
import { existsSync } from 'node:fs'
import { createBucket, launch, program } from '../../../scripts/support/seaweed.mjs'
import { atEndOfFile } from '../cleanup.ts'
import { skipUnless } from '../skip.ts'
import { credentials, type S3Server, s3ServerAt } from './servers.ts'

export const seaweed = {
  /** Installs it if necessary. Reports a skip if it returns false. */
  isThere: (): boolean =>
    skipUnless('SeaweedFS', existsSync(program()), 'needs micromamba, or the path of weed in SEAWEEDFS')
}

/** Resolves when a new bucket accepts writes without delay, which takes 15 s with version 4.18. */
export async function startSeaweed(): Promise<S3Server> {
  const { endpoint, pid, stop } = await launch(credentials)
  atEndOfFile(stop)
  const bucket = await createBucket({ endpoint, pid }, credentials)
  return s3ServerAt(endpoint, bucket, stop)
}
