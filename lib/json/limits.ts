// The limits of JSON documents and paths, and the error for input that is malformed or exceeds one.

export const jsonLimits = {
  /** Arrays and objects inside each other, as in RedisJSON. */
  depth: 128,
  /** Each takes 20 bytes while the document is parsed. */
  values: 5_000_000,
  nameBytes: 2 ** 20,
  numberBytes: 4_096,
  pathLength: 4_096,
  /** Brackets, parentheses and negations inside each other, in a path or a regular expression. */
  pathDepth: 32,
  matches: 1_000_000,
  regexLength: 1_024,
  /** A repetition such as `a{100}` counts with all its copies. */
  regexStates: 4_096,
  /** The estimated work on one document. */
  workMs: 5_000
} as const

export class JsonError extends Error {
  /** The input is malformed. Otherwise it exceeds a limit. */
  readonly isSyntax: boolean

  constructor(message: string, isSyntax = false) {
    super(message)
    this.isSyntax = isSyntax
  }
}
