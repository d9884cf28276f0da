// Runs a script so that each server starts three I/O threads at once, and lends them every socket. Otherwise few tests
// would have enough load to start one. This includes the servers of child processes.
//
//   node scripts/with-io-threads.mjs scripts/test.mjs test/server   those tests, after `npm run build`
import { helpIfAsked } from './support/help.mjs'
import { inRoot, run } from './support/project.mjs'

helpIfAsked(import.meta.url)
const args = process.argv.slice(2)
if (args.length === 0) {
  console.error('with-io-threads: give a script, such as "scripts/test.mjs test/server".')
  process.exit(2)
}

const preload = `--require ${JSON.stringify(inRoot('test/support/io-threads.cjs'))}`
process.exitCode = run(process.execPath, args, {
  env: { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${preload}` }
})
