// Names the commit for which test and benchmark results are stored. The result files themselves are also in git, but do
// not count as changes.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

const root = join(import.meta.dirname, '../..')

/** @param {string[]} args */
const git = (args) => spawnSync('git', args, { cwd: root, encoding: 'utf8' })

/** The full hash, followed by "-dirty" if other files were changed; "unknown" outside a clone. */
export function commit() {
  const head = git(['rev-parse', 'HEAD'])
  if (head.status !== 0) return 'unknown'
  const changes = git(['status', '--porcelain', '--', '.', ':!bench/results'])
  return head.stdout.trim() + (changes.stdout?.trim() ? '-dirty' : '')
}
