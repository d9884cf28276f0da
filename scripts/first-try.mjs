// Runs the commands of the README as they are printed there, in a new clone of the last commit, as a new user would.
//
//   node scripts/first-try.mjs                          with the compiler of the system
//   node scripts/first-try.mjs --compiler=conda-forge   with the newest GCC from there, or a path such as /usr/bin/clang++
//   node scripts/first-try.mjs --keep=/tmp/try          keeps its files there; a second run, with the same compiler, reuses the build
//   node scripts/first-try.mjs pack project             only the steps with one of these words in their title
//
// scripts/support/new-user.mjs says what that user has. The README's port, 9000, must be free. Exits with 77 if
// the compiler cannot be installed, or if nc is missing.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { helpIfAsked } from './support/help.mjs'
import { NewUser } from './support/new-user.mjs'
import { CheckError, quickStartOutput, quickStarts, seconds } from './support/package.mjs'
import { exitNotThere, inRoot } from './support/project.mjs'
import { fetchGcc, Unreachable } from './support/tools.mjs'

helpIfAsked(import.meta.url)
const { values: options, positionals: words } = parseArgs({
  options: { compiler: { type: 'string' }, keep: { type: 'string' } },
  allowPositionals: true
})
const readme = readFileSync(inRoot('README.md'), 'utf8')

/**
 * The groups of the first match in the README.
 *
 * @param {RegExp} pattern
 */
function printed(pattern) {
  const match = pattern.exec(readme)
  if (match === null) throw new CheckError(`README.md has nothing that matches ${pattern}`)
  return match.slice(1)
}

/** @type {(command: string, found: string, expected: string) => void} */
function compare(command, found, expected) {
  if (found.replaceAll('\r', '').trim() === expected.trim()) return
  throw new CheckError(`${command} printed\n${found}\ninstead of\n${expected}`)
}

/** @type {(user: NewUser, command: string, directory: string) => Promise<void>} */
async function talkToServer(user, command, directory) {
  const [client, replies] = printed(/```console\n\$ (.*)\n([^`]*)```/)
  await user.whileServing(command, directory, async () => compare(client, await user.run(client, directory), replies))
}

/**
 * Each step needs the files of those before it. It may return a remark.
 *
 * @type {Record<string, (user: NewUser) => Promise<string | void>>}
 */
const steps = {
  'start the server of the clone': (user) => talkToServer(user, printed(/^(.*# serves .*)$/m)[0], user.clone),

  async 'run the tests'(user) {
    const output = await user.run(printed(/^(.*# runs the tests)$/m)[0], user.clone)
    const counts = /^[1-9]\d* passed, 0 failed.*/m.exec(output)
    if (counts === null) throw new CheckError(`the tests did not report that they passed:\n${output}`)
    return counts[0]
  },

  async 'pack the tarball'(user) {
    await user.run(printed(/^(.*# in a clone.*)$/m)[0], user.clone)
  },

  async 'install it in a project'(user) {
    await user.run('rm -rf ./* && npm init --yes', user.project)
    for (const name of readdirSync(user.clone).filter((name) => name.endsWith('.tgz')))
      user.write(join(user.project, name), readFileSync(join(user.clone, name)))
    await user.run(printed(/^(.*# in your project.*)$/m)[0], user.project)
  },

  async 'run the first program in the project'(user) {
    const [name, command] = printed(/Save this one as `(.*?)`, and run it with `(.*?)`/)
    user.write(join(user.project, name), quickStarts['import.mjs'])
    compare(command, await user.run(command, user.project), quickStartOutput)
  },

  'start the server of the project': (user) => talkToServer(user, printed(/In a project, `(.*?)`/)[0], user.project)
}

/** @param {string} work */
async function tryReadme(work) {
  const wanted = Object.keys(steps).filter((title) => words.length === 0 || words.some((word) => title.includes(word)))
  if (wanted.length === 0) throw new CheckError(`no step has that word; they are: ${Object.keys(steps).join(', ')}`)
  const { compiler } = options
  const user = await NewUser.create(work, compiler === 'conda-forge' ? fetchGcc() : compiler && resolve(compiler))
  console.log(`first-try: ${await user.describe()}`)
  for (const title of wanted) {
    const startedMs = performance.now()
    const remark = await steps[title](user)
    console.log(`first-try: ok ${title}, ${seconds(startedMs)}${remark ? `: ${remark}` : ''}`)
  }
}

const work = options.keep ? resolve(options.keep) : mkdtempSync(join(tmpdir(), 'varve-first-try-'))
try {
  mkdirSync(work, { recursive: true })
  await tryReadme(work)
} catch (error) {
  if (!(error instanceof CheckError || error instanceof Unreachable)) throw error
  console.error(`first-try: ${error instanceof CheckError ? 'FAILED' : 'not tried'}: ${error.message}`)
  process.exitCode = error instanceof CheckError ? 1 : exitNotThere
} finally {
  if (!options.keep) rmSync(work, { recursive: true, force: true })
}
