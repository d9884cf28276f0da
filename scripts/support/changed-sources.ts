// Finds the C++ files that the last release has not had in this form.
import { readFileSync } from 'node:fs'
import { inRoot, output } from './project.mjs'
import { lastRelease } from './releases.mjs'

const includesOf = (path: string): string[] =>
  [...readFileSync(inRoot(path), 'utf8').matchAll(/^#include "(.+)"/gm)].map(([, name]) => `native/${name}`)

/** Returns the files that have changed, or include one that has. In a clone without that release, it returns all. */
export function changedSinceRelease(paths: readonly string[]): readonly string[] {
  const differing: string | undefined = output('git', ['diff', '--name-only', lastRelease.commit])
  if (differing === undefined) return paths
  const changed = new Set(`${differing}${output('git', ['ls-files', '--others', '--exclude-standard'])}`.split('\n'))
  const includes = new Map(paths.map((path) => [path, includesOf(path)]))
  for (const header of changed) for (const [path, names] of includes) if (names.includes(header)) changed.add(path)
  return paths.filter((path) => changed.has(path))
}
