// The errors with which a server fails to start or to go on.

/** Errors of Node.js are no instances of Error in the sandbox of a test runner, so only the shape counts. */
export function codeOf(error: unknown): string {
  const code = (error as { readonly code?: unknown } | undefined)?.code
  return typeof code === 'string' ? code : ''
}

/** Replaces the library's names in the message of VARVE_ENCRYPTION_KEY. `setting` is where the user gives the key. */
export const keyAdviceIn = (message: string, setting: string): string =>
  message
    .replace(/\bas (encryption|storage)Key\./, `with ${setting}.`)
    .replace(/\bLeave (encryption|storage)Key out/, `Leave out ${setting}`)
    .replace('set allowPlain', 'give --allow-plain')
    .replace('with rewrite()', 'with "varve encrypt"')

export const failure = (code: string, message: string, cause: unknown): Error =>
  Object.assign(new Error(message, { cause }), { code })

/** A promise whose rejection never counts as unhandled. */
export function rejectable(): { readonly promise: Promise<never>; readonly reject: (error: unknown) => void } {
  const { promise, reject } = Promise.withResolvers<never>()
  promise.catch(() => {})
  return { promise, reject }
}

/** Rejects with the reason of the signal, unless the work has ended before. */
export async function untilAborted<Result>(work: Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
  const { promise, reject } = rejectable()
  const abort = (): void => reject(signal?.reason)
  if (signal?.aborted === true) abort()
  signal?.addEventListener('abort', abort)
  return Promise.race([promise, work]).finally(() => signal?.removeEventListener('abort', abort))
}
