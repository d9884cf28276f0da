// Promise.withResolvers, which Node.js 20 lacks.

import { noop } from './empty.ts'

/** @internal A promise together with the functions that settle it. */
export interface Resolvers<Result = void> {
  readonly promise: Promise<Result>
  readonly resolve: (result: Result) => void
  readonly reject: (error: Error) => void
}

/** @internal */
export function withResolvers<Result = void>(): Resolvers<Result> {
  let resolve: Resolvers<Result>['resolve'] = noop
  let reject: Resolvers['reject'] = noop
  const promise = new Promise<Result>((accept, refuse) => {
    resolve = accept
    reject = refuse
  })
  return { promise, resolve, reject }
}
