// The files that the tidy tests check: all files that git tracks, and new files that it does not ignore.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

export const root = fileURLToPath(new URL('../..', import.meta.url))

export interface SourceFile {
  readonly path: string
  readonly text: string
}

export function readSource(path: string): SourceFile {
  return { path, text: readFileSync(join(root, path), 'utf8') }
}

export const exists = (path: string): boolean => existsSync(join(root, path))

const paths: readonly string[] = execFileSync('git', ['ls-files', '-co', '--exclude-standard'], {
  cwd: root,
  encoding: 'utf8'
})
  .split('\n')
  .filter((path) => path !== '' && exists(path))
  .sort()

const cache = new Map<string, SourceFile>()

/** Returns the files whose path matches. Each file is read only once. */
export function filesMatching(pattern: RegExp): SourceFile[] {
  return paths
    .filter((path) => pattern.test(path))
    .map((path) => {
      const known = cache.get(path) ?? readSource(path)
      cache.set(path, known)
      return known
    })
}

/** Returns the number of the line that contains the offset. The first line has the number 1. */
export function lineAt(text: string, offset: number): number {
  let line = 1
  for (let at = text.indexOf('\n'); at >= 0 && at < offset; at = text.indexOf('\n', at + 1)) line++
  return line
}

const syntaxTrees = new WeakMap<SourceFile, ts.SourceFile>()

/** Parses a file of TypeScript or JavaScript, once for all checks. */
export function parse(file: SourceFile): ts.SourceFile {
  const tree = syntaxTrees.get(file) ?? ts.createSourceFile(file.path, file.text, ts.ScriptTarget.Latest, true)
  syntaxTrees.set(file, tree)
  return tree
}
