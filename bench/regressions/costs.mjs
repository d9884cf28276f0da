// The costs that this version accepts beside the last release. bench/README.md has an example of an entry.

/** @type {readonly import('./verdict.mjs').Cost[]} */
export const costs = [
  {
    baseline: '0.6.0',
    program: 'web',
    figure: 'syncs',
    most: (syncs) => syncs + 200,
    reason: 'The baseline holds all writes for two seconds, in which it has nothing to sync every 10 ms.'
  }
]
