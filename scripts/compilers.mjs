// Installs the compilers for test/system/project/published-types.test.ts into .setup/compilers: versions of TypeScript, from
// the oldest that can read the types of Node.js to the newest. They are installed only once.
//
//   node scripts/compilers.mjs
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { helpIfAsked } from './support/help.mjs'
import { run, scratch } from './support/project.mjs'

helpIfAsked(import.meta.url)

const dependencies = {
  'typescript-5.6': 'npm:typescript@5.6.3',
  'typescript-6.0': 'npm:typescript@6.0.3',
  'typescript-7.1': 'npm:typescript@7.1.2'
}

const directory = join(scratch, 'compilers')
const wanted = `${JSON.stringify({ private: true, dependencies }, null, 2)}\n`
const stamp = join(directory, 'installed.json')
if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) process.exit(0)
mkdirSync(directory, { recursive: true })
writeFileSync(join(directory, 'package.json'), wanted)
const npm = process.platform === 'win32' ? 'npm.cmd' : 'npm'
const args = ['install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']
const status = run(npm, args, { cwd: directory, shell: process.platform === 'win32' })
if (status === 0) writeFileSync(stamp, wanted)
process.exit(status)
