// The guarantees that a run checks, and the error for a violation.
export type Promised =
  | 'a request takes effect once, in the order of its connection'
  | 'a closed connection is not overtaken'
  | 'a short pipeline is atomic'
  | 'the replies are equal'
  | 'waiters are served first, in their order'
  | 'the messages are equal'
  | 'a changed key is invalidated'
  | 'the data is equal'
  | 'the counters are equal'
  | 'the server answers without a fault'

export class Violation extends Error {
  readonly promised: Promised

  constructor(promised: Promised, sentence: string) {
    super(sentence)
    this.promised = promised
  }
}

const shownLengthMax = 240

export function shown(item: unknown): string {
  const text = item === undefined ? 'nothing' : typeof item === 'string' ? item : JSON.stringify(item)
  return text.length > shownLengthMax ? `${text.slice(0, shownLengthMax)}…` : text
}

/** Shows both texts from a little before their first difference. */
export function differenceOf(together = 'nothing', alone = 'nothing'): string {
  let at = 0
  while (at < together.length && together[at] === alone[at]) at++
  const from = (text: string): string => shown(at < shownLengthMax / 2 ? text : `…${text.slice(at - 40)}`)
  return `${from(together)}, but alone ${from(alone)}`
}

export function checkSame(
  promised: Promised,
  what: string,
  together: readonly string[],
  alone: readonly string[]
): void {
  const at = (together.length > alone.length ? together : alone).findIndex((_, i) => together[i] !== alone[i])
  if (at >= 0) throw new Violation(promised, `Item ${at} of ${what} is ${differenceOf(together[at], alone[at])}.`)
}
