// Promise.withResolvers, which Node.js 20 lacks.

import { noop } from './empty.ts'

/** @internal A promise together with the functions that settle it. */
export interface Resolvers {
  readonly promise: Promise<void>
  readonly resolve: () => void
  readonly reject: (error: Error) => void
}

/** @internal */
export function withResolvers(): Resolvers {
  let resolve: Resolvers['resolve'] = noop
  let reject: Resolvers['reject'] = noop
  const promise = new Promise<void>((accept, refuse) => {
    resolve = accept
    reject = refuse
  })
  return { promise, resolve, reject }
}
