// The history of `varve shell`: a file that only its owner can read. Lines that may contain passwords are not saved.
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isSecret } from '../../core/commands/secret-lines.ts'
import { stateHome } from '../../tooling/local/homes.ts'

const linesMax = 1_000
const ownerOnly = 0o600

/**
 * $VARVE_HISTORY_FILE, where an empty value turns the history off; else a file under $XDG_STATE_HOME, by default
 * ~/.local/state, on Windows %LOCALAPPDATA%.
 */
export function historyPath(env: NodeJS.ProcessEnv = process.env): string | undefined {
  const { VARVE_HISTORY_FILE: named } = env
  if (named !== undefined) return named === '' ? undefined : named
  const home = stateHome(env)
  return home && join(home, 'varve', 'history')
}

/** Returns the newest line first, as readline expects it. */
export function readHistory(path: string | undefined): string[] {
  if (path === undefined) return []
  try {
    return readFileSync(path, 'utf8').split('\n').filter(Boolean).reverse()
  } catch {
    return []
  }
}

/** Saves `lines`, whose first one is the newest. Errors are ignored: the shell works without a history. */
export function keepHistory(path: string | undefined, lines: readonly string[]): void {
  if (path === undefined) return
  const kept = lines.filter((line) => !isSecret(line)).slice(0, linesMax)
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    writeFileSync(
      path,
      [...kept]
        .reverse()
        .map((line) => `${line}\n`)
        .join(''),
      { mode: ownerOnly }
    )
    // writeFileSync applies the mode only to new files.
    chmodSync(path, ownerOnly)
  } catch {}
}
