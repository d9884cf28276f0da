// Checks the documents: they list every error code and page, their links have a target, their
// tables are readable, and they name versions.
import { posix } from 'node:path'
import { anchorOf } from '../../scripts/site/anchors.mjs'
import type { SourceFile } from './files.ts'
import { lineAt } from './files.ts'

/** Returns the error codes in the headings of a Markdown text. */
export function documentedCodes(markdown: string): Set<string> {
  const headings = markdown.match(/^#{2,6} .*$/gm) ?? []
  return new Set(headings.flatMap((heading) => heading.match(/\bVARVE_[A-Z_]+\b/g) ?? []))
}

/** Returns the differences between the existing error codes and those that docs/library/errors.md documents. */
export function documentationFaults(codes: Readonly<Record<string, string>>, markdown: string): string[] {
  const documented = documentedCodes(markdown)
  return [
    ...Object.keys(codes)
      .filter((code) => !documented.has(code))
      .map((code) => `docs/library/errors.md has no heading for ${code}`),
    ...[...documented]
      .filter((code) => !(code in codes))
      .map((code) => `docs/library/errors.md documents ${code}, which lib/base/errors.ts lacks`),
    ...Object.entries(codes)
      .filter(([, meaning]) => !/^[A-Z].*\.$/s.test(meaning))
      .map(([code]) => `lib/base/errors.ts: the meaning of ${code} is not a sentence`)
  ]
}

// Environment variables, whose names look like error codes.
const environment =
  /^VARVE_(NATIVE_BINDING|MINCORE|LONG|SEED|TEST_SUMMARY|SKIP_REPORT|INSTRUMENTED|RAFT_TESTDATA|(SOURCE_)?PASSWORD|(SERVER|STORAGE|LOGGING|AUTH|TLS|LIMITS|PEERS)[A-Z_]*|[A-Z]+_(HOST|PORT|DIR|FILE))$/

/** Returns the string literals in a file that look like error codes but are not in the table of codes. */
export function unknownCodes(file: SourceFile, codes: Readonly<Record<string, string>>): string[] {
  return [...file.text.matchAll(/['"`](VARVE_[A-Z_]+)['"`]/g)]
    .filter((match) => !environment.test(match[1] ?? '') && !((match[1] ?? '') in codes))
    .map((match) => `${file.path}:${lineAt(file.text, match.index)} ${match[1]} is not in lib/base/errors.ts`)
}

/** Returns the links between documents whose target file or heading does not exist. */
export function linkFaults(files: readonly SourceFile[], textOf: (path: string) => string | undefined): string[] {
  return files.flatMap((file) =>
    [...file.text.matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]+))?\)/g)].flatMap((match) => {
      const [, path = '', heading] = match
      const target = path === '' ? file.path : posix.join(posix.dirname(file.path), path)
      const place = `${file.path}:${lineAt(file.text, match.index)}`
      const text = path === '' ? file.text : textOf(target)
      if (text === undefined) return [`${place} links to ${target}, which does not exist`]
      if (heading === undefined || anchorsOf(text).has(heading)) return []
      return [`${place} links to ${target}#${heading}, which has no such heading`]
    })
  )
}

const anchorsOf = (text: string): ReadonlySet<string> =>
  new Set([...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) => anchorOf(heading)))

export const cellLengthMax = 200

/** Returns the cells of tables that are too long to read in a table. */
export function longCells({ path, text }: SourceFile): string[] {
  return [...text.matchAll(/^ *\|.*$/gm)].flatMap((row) =>
    row[0]
      .split(/(?<!\\)\|/)
      .map((cell) => cell.trim().length)
      .filter((length) => length > cellLengthMax)
      .map(
        (length) =>
          `${path}:${lineAt(text, row.index)} has a cell of ${length} characters; move the details below the table`
      )
  )
}

/** Returns the pages that no list of the index links to. A listed README.md may stand for its folder's pages. */
export function unlistedPages(index: SourceFile, pages: readonly SourceFile[]): string[] {
  const links = [...index.text.matchAll(/^- \[.*?\]\(([^)#]+)\)/gm)]
  const listed = new Set(links.map(([, path = '']) => posix.join(posix.dirname(index.path), path)))
  const isInFolderIndex = (path: string): boolean => {
    const folderIndex = pages.find((page) => page.path === posix.join(posix.dirname(path), 'README.md'))
    return (
      folderIndex !== undefined &&
      listed.has(folderIndex.path) &&
      folderIndex.text.includes(`](${posix.basename(path)})`)
    )
  }
  return pages
    .filter(({ path }) => path !== index.path && !listed.has(path) && !isInFolderIndex(path))
    .map(({ path }) => `${index.path} does not list ${path}`)
}

/** Returns the places where a document names a commit, or the tarball of another version than the present one. */
export function versionFaults({ path, text }: SourceFile, version: string): string[] {
  return [...text.matchAll(/\bcommit\s+[0-9a-f]{7,40}\b|\bvarve-(\d+\.\d+\.\d+)\.tgz/g)]
    .filter(([, packed]) => packed !== version)
    .map(
      (match) => `${path}:${lineAt(text, match.index)} has "${match[0]}"; name a version, and ${version} for a tarball`
    )
}
