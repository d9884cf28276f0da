// Ends the process if its Node.js is older than `engines` of package.json allows. The commands that a user of a clone runs
// first import this module before any other. Node.js parses all their static imports before it runs this one, so those
// must not use a syntax or an export that older versions lack.
import { readFileSync } from 'node:fs'

const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
export const nodeVersionMin = engines.node.replace('>=', '')

if (process.versions.node.localeCompare(nodeVersionMin, 'en', { numeric: true }) < 0) {
  console.error(
    `varve needs Node.js ${nodeVersionMin} or later, but ${process.execPath} is Node.js ${process.versions.node}. ` +
      'Install a newer one from https://nodejs.org, or with "nvm install" in this directory.'
  )
  process.exit(1)
}
