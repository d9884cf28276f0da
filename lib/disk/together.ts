// Awaits several file operations at once. Each trip to a native thread and back takes longer than most operations do.

/** `Promise.all` that rejects only when all have ended, with the first error in their order. Handles can then be released. */
export async function together<const All extends readonly unknown[]>(
  all: All
): Promise<{ -readonly [At in keyof All]: Awaited<All[At]> }> {
  const results: unknown[] = []
  for (const outcome of await Promise.allSettled(all)) {
    if (outcome.status === 'rejected') throw outcome.reason
    results.push(outcome.value)
  }
  return results as never
}
