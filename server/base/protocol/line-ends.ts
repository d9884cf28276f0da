// The bytes that end a line. They are in the bundle of the parsers, where the build replaces the names by the numbers.
// In any other bundle, each use reads a property.

export const carriageReturn = 0x0d
export const lineFeed = 0x0a

/** Writes CRLF, and returns the position after it. */
export function endLine(target: Buffer, start: number): number {
  target[start] = carriageReturn
  target[start + 1] = lineFeed
  return start + 2
}
