// Runs a script with another major version of Node.js, which it installs from conda-forge. It builds nothing: the addon
// uses Node-API, so every version loads the same one. Exits with 77 if that Node.js cannot be installed.
//
//   node scripts/with-node.mjs 26 scripts/test.mjs   the tests of `npm test`, after `npm run build`
import { delimiter, dirname } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import { exitNotThere, run } from './support/project.mjs'
import { fetchNode, Unreachable } from './support/tools.mjs'

helpIfAsked(import.meta.url)
const [major, ...args] = process.argv.slice(2)
if (!/^\d+$/.test(major) || args.length === 0) {
  console.error('with-node: give a major version and a script, such as "26 scripts/test.mjs".')
  process.exit(2)
}

try {
  const node = fetchNode(Number(major))
  process.exitCode = run(node, args, { env: { PATH: `${dirname(node)}${delimiter}${process.env.PATH}` } })
} catch (error) {
  if (!(error instanceof Unreachable)) throw error
  console.error(`with-node: skipped: ${error.message}`)
  process.exitCode = exitNotThere
}
