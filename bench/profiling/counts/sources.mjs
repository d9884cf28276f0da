// Finds the source file of each function that V8's coverage reports in a bundle.

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const declarations = (text) => [...text.matchAll(/^(?:export )?(?:async )?(?:function\*?|class|const) ([\w$]+)/gm)]

/**
 * Returns where each source begins in a bundle, in ascending order. Most begin with a comment that names them. The
 * others are taken to begin at their first export, from the list of exports at the end of the bundle.
 */
function startsIn(bundle, checkout) {
  const starts = new Map([...bundle.matchAll(/^\/\/ (\S+\.ts)$/gm)].map(({ 1: file, index }) => [file, index]))
  const declared = declarations(bundle)
  for (const [, file, list] of bundle.matchAll(/"(\S+\.ts)": \(\) => \(\{([^}]*)\}/g)) {
    if (starts.has(file) || !existsSync(join(checkout, file))) continue
    const own = declarations(readFileSync(join(checkout, file), 'utf8')).map(([, name]) => name)
    const exported = [...list.matchAll(/([\w$]+)(?:: ([^,\s]+))?/g)].filter(([, name]) => own.includes(name))
    const first = declared.find(([, name]) => exported.some(([, outer, inner = outer]) => inner === name))
    if (first !== undefined) starts.set(file, first.index)
  }
  return [...starts].sort((a, b) => a[1] - b[1])
}

const startsByUrl = new Map()

function fileOf(url, offset, checkout) {
  if (!url.startsWith('file:')) return url
  if (!startsByUrl.has(url)) startsByUrl.set(url, startsIn(readFileSync(fileURLToPath(url), 'utf8'), checkout))
  return startsByUrl.get(url).findLast(([, start]) => start <= offset)?.[0] ?? url.split('/').at(-1)
}

/** Returns `{ name, file, calls }` for each function that has run. The files of Node.js begin with `node:`. */
export const calledFunctions = (scripts, checkout) =>
  scripts.flatMap(({ url, functions }) =>
    functions
      .filter(({ ranges }) => ranges[0].count > 0)
      .map(({ functionName, ranges: [{ startOffset, count }] }) => ({
        name: functionName || '(anonymous)',
        file: fileOf(url, startOffset, checkout),
        calls: count
      }))
  )
