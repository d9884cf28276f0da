// A real S3 server on loopback, which checks signatures (scripts/support/seaweed.mjs).
//
// Version 4.18 delays all writes but the first until it has run for 15 s. So a run of all system tests starts one server
// beforehand (`setup`), on which each test gets a bucket.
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

interface Launched {
  readonly endpoint: string
  readonly pid: number
  stop?(): Promise<void>
}

/** vitest calls this before the system tests, and its result after them. */
export async function setup(): Promise<Launched['stop']> {
  if (!process.env['VARVE_TIER'] || !existsSync(program())) return undefined
  const launched = await launch(credentials)
  process.env['VARVE_SHARED_SEAWEED'] = JSON.stringify(launched)
  return launched.stop
}

/** Resolves when a new bucket accepts writes without delay. */
export async function startSeaweed(): Promise<S3Server> {
  const shared = process.env['VARVE_SHARED_SEAWEED']
  const { endpoint, pid, stop = async () => {} }: Launched = shared ? JSON.parse(shared) : await launch(credentials)
  atEndOfFile(stop)
  const bucket = await createBucket({ endpoint, pid }, credentials)
  return s3ServerAt(endpoint, bucket, stop)
}
