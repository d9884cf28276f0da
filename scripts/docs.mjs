// npm run docs: builds the site of the manual into .setup/site/html/. A link without a target fails the build.
//
//   npm run docs -- --serve        also shows the site on this machine, until Ctrl-C
//   npm run docs -- --port=8080    the port for --serve; the default is 4173, and 0 takes a free one
//   npm run docs -- --base=/varve  for a site that is published below that path
import './support/node-version.mjs'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { parseArgs } from 'node:util'
import { folders } from './site/folders.mjs'
import { anchorFaults, collect } from './site/pages.mjs'
import { installDocsPackages } from './support/docs-packages.mjs'
import { helpIfAsked } from './support/help.mjs'
import { inRoot, output } from './support/project.mjs'

helpIfAsked(import.meta.url)
const { values: options } = parseArgs({
  options: {
    serve: { type: 'boolean' },
    port: { type: 'string', default: '4173' },
    base: { type: 'string', default: '' }
  }
})
const base = posix.join('/', options.base, '/')

/** @param {readonly string[]} faults */
function exitOn(faults) {
  if (faults.length === 0) return
  console.error(faults.join('\n'))
  process.exit(1)
}

/** @type {(...flags: string[]) => string[]} */
function gitFiles(...flags) {
  const listed = output('git', ['ls-files', '-z', ...flags])
  if (listed === undefined) exitOn(['The site is built from the files that git lists. Run this in a clone, with git.'])
  return listed.split('\0').filter(Boolean)
}

if (!/^\d+$/.test(options.port) || Number(options.port) > 65_535) exitOn(['--port takes a number from 0 to 65535.'])

// A linked folder may hold ignored files with secrets, such as the state of Terraform.
const deleted = new Set(gitFiles('--deleted'))
const paths = gitFiles('--cached', '--others', '--exclude-standard').filter((path) => !deleted.has(path))
const { files, anchorLinks, faults } = collect({ paths, read: (path) => readFileSync(inRoot(path)) })
exitOn(faults)

const modules = await installDocsPackages()
files.set('public/mermaid.js', readFileSync(join(modules, '@mermaid-js/tiny/dist/mermaid.tiny.js')))
rmSync(folders.site, { recursive: true, force: true })
for (const [path, content] of files) {
  mkdirSync(dirname(join(folders.sources, path)), { recursive: true })
  writeFileSync(join(folders.sources, path), content)
}
// The compiled pages import Vue.
symlinkSync(modules, join(folders.site, 'node_modules'), 'junction')

const { buildSite, serveSite } = await import('../docs/.vitepress/site.mjs')
await buildSite(base)
exitOn(anchorFaults(anchorLinks, (path) => readFileSync(join(folders.html, path), 'utf8')))
console.log(`The site is in ${folders.html}`)
console.log(
  options.serve ? `Open ${await serveSite(base, Number(options.port))}` : '"npm run docs -- --serve" shows it.'
)
