// The location of the files of etcd's conformance suites: quorum/, confchange/ and interaction/. They are not part of
// this repository.

import { existsSync } from 'node:fs'
import { join } from 'node:path'

export const testdata =
  process.env.VARVE_RAFT_TESTDATA ?? join(import.meta.dirname, '../../../../../shared/raft-testdata')
export const hasTestdata = existsSync(testdata)
export const absent = 'VARVE_RAFT_TESTDATA names no folder with the files'
