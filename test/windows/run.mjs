// Runs test files in this process, because Vitest does not run under Wine.
//
//   node run.mjs <results> <addon> [test file]…
//
// Writes one line for each test to the file <results>, "passed|failed|skipped <file> > <test>", followed by its errors. The last line
// is "end"; without it the process has died.
import { appendFileSync, writeFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as hooks from './hooks.mjs'

registerHooks(hooks)
// The runner, `expect` and `vi` read their settings from the state of Vitest's worker.
globalThis.__vitest_worker__ = {
  config: { expect: { poll: { timeout: 120_000 } }, fakeTimers: { shouldClearNativeTimers: true } },
  ctx: { concurrencyId: 1, workerId: 1 },
  metaEnv: process.env
}
// No other entry point exports the runner.
const { startTests } = await import('vitest/internal/browser')

const testFiles = [
  'test/scenarios.test.ts',
  'test/native-binding/disk.test.ts',
  'test/lib/database/paths.test.ts',
  'test/lib/database/directories.test.ts',
  'test/lib/database/values.test.ts',
  'test/lib/backup/copies/backup.test.ts',
  'test/system/library/directory-lock.test.ts',
  'test/system/library/kill.test.ts',
  'test/windows/files.test.ts',
  'test/windows/serve.test.ts'
]

// Wine 8 differs from Windows here. A removed file keeps a name while it is open, also by another hard link, and directories above an
// open one can be renamed. Each file operation is a request to another process, so the last test takes minutes.
const notInWine = new Set([
  'the log: synced writes are refused, and earlier entries are kept',
  'CURRENT and the manifest: they are written again',
  'an open file can be replaced and removed, and its name is free at once',
  'a signal cancels a copy, and no file is left',
  'directories above an open database cannot be renamed',
  'copies made during writes have the content of their sequence'
])
const leftOut = new Set()

const [results, addon, ...named] = process.argv.slice(2)
// Child processes inherit these. File operations take milliseconds under Wine, so campaigns run in their short form for sanitizers.
process.env.VARVE_NATIVE_BINDING = addon
process.env.VARVE_INSTRUMENTED = '1'
const files = named.length > 0 ? named : testFiles
const tell = (text) => appendFileSync(results, `${text}\n`)

const nameOf = (task) => (task.suite ? `${nameOf(task.suite)} > ${task.name}` : `${task.file.name} > ${task.name}`)

function tellErrors({ result }) {
  for (const error of result?.errors ?? []) tell(`${error.message}\n${error.stack}`.replace(/^/gm, '  '))
}

let imports = 0
const runner = {
  config: {
    root: process.cwd(),
    setupFiles: [resolve('test/support/setup.ts')],
    allowOnly: true,
    sequence: { seed: 1, hooks: 'stack', setupFiles: 'list' },
    maxConcurrency: 5,
    testTimeout: 300_000,
    hookTimeout: 120_000,
    retry: 0,
    tags: []
  },
  onBeforeRunTask(task) {
    if (notInWine.has(task.name)) {
      task.mode = 'skip'
      leftOut.add(task.name)
    }
    if (task.mode === 'skip') tell(`skipped ${nameOf(task)}`)
  },
  // With a new query, Node.js runs the setup file again for each test file.
  importFile: (path) => import(`${pathToFileURL(path)}?${imports++}`),
  onAfterRunTask(task) {
    const { state, duration = 0 } = task.result ?? {}
    tell(`${state === 'pass' ? 'passed' : 'failed'} ${nameOf(task)} (${Math.round(duration)} ms)`)
    tellErrors(task)
  }
}

writeFileSync(results, '')
// Some tests wait for events that do not keep the process alive.
setInterval(() => {}, 60_000)
process.on('uncaughtException', (error) => tell(`failed uncaught: ${error.stack}`))
const tasks = []
// One call would load all files first, and the cleanup of the first file would remove the directories of the others.
for (const file of files) tasks.push(...(await startTests([{ filepath: resolve(file) }], runner)))
for (const file of tasks.filter(({ result }) => result?.errors?.length > 0)) {
  tell(`failed ${file.name}`)
  tellErrors(file)
}
if (named.length === 0) {
  for (const name of notInWine)
    if (!leftOut.has(name)) tell(`failed "${name}" is in the list of skipped tests, but there is no such test`)
}
tell('end')
process.exit(tasks.some(({ result }) => result?.state === 'fail') ? 1 : 0)
