// Runs a benchmark in a child process, so that it has new code and a new heap.

import { execFile, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

const program = join(import.meta.dirname, '../run.mjs')
const queueProgram = join(import.meta.dirname, 'queue-process.mjs')

/** Returns what the benchmark writes to `--out`, also if it misses a limit. Returns undefined if it fails. */
export function runInChild(args, directory, timeout) {
  const TMPDIR = mkdtempSync(join(directory, 'run-'))
  const out = join(TMPDIR, 'results.json')
  const options = { stdio: 'inherit', env: { ...process.env, TMPDIR }, timeout }
  const { signal } = spawnSync(process.execPath, [program, ...args, `--out=${out}`], options)
  const output = signal === null && existsSync(out) ? JSON.parse(readFileSync(out, 'utf8')) : undefined
  rmSync(TMPDIR, { recursive: true })
  return output?.isPartial ? undefined : output
}

/** @see queue-process.mjs */
export async function runJobs(setup) {
  const { stdout } = await promisify(execFile)(process.execPath, [queueProgram, JSON.stringify(setup)])
  return JSON.parse(stdout)
}
