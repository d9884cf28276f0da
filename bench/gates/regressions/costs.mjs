// The costs that this version accepts beside the last release. bench/README.md has an example of an entry.

/** @type {readonly import('./verdict.mjs').Cost[]} */
export const costs = []
