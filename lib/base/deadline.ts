/** The longest delay that a timer accepts, about 25 days. */
const timerMsMax = 2 ** 31 - 1

/** Calls back after any time, also an infinite one, unless the returned function is called. `after` sets one timer. */
export function afterAnyTime(
  after: (ms: number, call: () => void) => () => void,
  ms: number,
  call: () => void
): () => void {
  let cancel: () => void
  const set = (leftMs: number): void => {
    cancel = after(Math.min(leftMs, timerMsMax), leftMs > timerMsMax ? () => set(leftMs - timerMsMax) : call)
  }
  set(ms)
  return () => cancel()
}
