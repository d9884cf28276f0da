// The bytes that end a line. They are in the bundle of the parsers, where the build replaces the names by the numbers.
// In any other bundle, each use reads a property.

export const carriageReturn = 0x0d
export const lineFeed = 0x0a
