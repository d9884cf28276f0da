// The cursor of a scan of members (members.ts). It stands for the hash at which the scan continues. A hash has 32 bits,
// but a cursor has to stay below 2^31, because programs keep those of Redis in an `int`.
//
// So a scan stops only at the start of a *bucket*, which is a range of 256 hashes. The lowest byte of the cursor is then
// free to replace the highest bit of the hash:
//
//   hash 0x12345600  →  cursor 0x12345600
//   hash 0x92345600  →  cursor 0x123456ff
//
// Releases up to 0.7.0 use the hash itself as the cursor, and a scan may pass between them and this one. A mere shift by
// one bit would skip members then. With this form, such a release at worst goes back, and its cursors keep their meaning
// here, unless they look like the second example. They are odd only at a long member or after a large value.

/** The largest collection has 256 members in an average bucket. */
export const bucketWidth = 256

const highBit = 2 ** 31
const mark = bucketWidth - 1

/** REQUIRES: a bucket starts at the hash. */
export const cursorAt = (hash: number): number => (hash < highBit ? hash : hash - highBit + mark)

export const hashAt = (cursor: number): number =>
  cursor < highBit && cursor % bucketWidth === mark ? cursor - mark + highBit : cursor
