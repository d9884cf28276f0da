// The limit of the commands that sort all their elements in memory.

/** The limit for the elements of one command, each with the overhead. */
export const sortedBytesMax = 64 * 2 ** 20
export const itemOverheadBytes = 128
