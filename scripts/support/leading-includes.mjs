// Prints those C++ sources that include all of the given standard headers before their first line of code. The headers
// and the output are lists of CMake.
//
//   node scripts/support/leading-includes.mjs 'memory;string' native/addon.cc …
import { readFileSync } from 'node:fs'
import { inRoot } from './project.mjs'

/** The lines of a file without comments, with those of the project's headers in place of their includes. */
function* expandedLines(path) {
  for (const line of readFileSync(path, 'utf8').split('\n')) {
    const header = /^#include "(.+)"/.exec(line)?.[1]
    if (header) yield* expandedLines(inRoot('native', header))
    else if (!/^\s*(\/\/|#pragma once|$)/.test(line)) yield line
  }
}

function beginsWith(source, headers) {
  const missing = new Set(headers)
  for (const line of expandedLines(source)) {
    const header = /^#include <(.+)>/.exec(line)?.[1]
    if (!header) break
    missing.delete(header)
  }
  return missing.size === 0
}

const [headers, ...sources] = process.argv.slice(2)
process.stdout.write(sources.filter((source) => beginsWith(source, headers.split(';'))).join(';'))
