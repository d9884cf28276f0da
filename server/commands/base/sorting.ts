// The memory of the commands that have to hold all their elements in order to sort them.

/** The limit for the elements of one command, each with the overhead. */
export const sortedBytesMax = 64 * 2 ** 20
export const itemOverheadBytes = 128
