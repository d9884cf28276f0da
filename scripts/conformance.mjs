// npm run test:conformance: runs the conformance suites of etcd's Raft against the Raft core. Prints one line for each
// file.
//
// The files are in the directory VARVE_RAFT_TESTDATA, below quorum/, confchange/ and interaction/
// (test/server/cluster/conformance/testdata.mjs). Exits with 1 if a file fails, or if there are none.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { hasTestdata, testdata } from '../test/server/cluster/conformance/testdata.mjs'
import { helpIfAsked } from './support/help.mjs'
import { inRoot, runTool } from './support/project.mjs'

helpIfAsked(import.meta.url)

if (!hasTestdata || !existsSync(join(testdata, 'interaction'))) {
  console.error(`There are no conformance files in ${testdata}. Set VARVE_RAFT_TESTDATA to the folder that has them.`)
  process.exit(1)
}
const reporter = inRoot('test', 'server', 'cluster', 'conformance', 'reporter.ts')
process.exit(runTool('vitest', ['run', 'test/server/cluster/raft/conformance.test.ts', `--reporter=${reporter}`]))
