// A line of text with a checksum: crc32c of the content (8 hex digits) · space · content · newline. The edits of the
// manifest, CURRENT, IDENTITY and the catalogues of backups are such lines.

import native from '#native'

export const checksumText = (crc: number): string => (crc >>> 0).toString(16).padStart(8, '0')

const checksum = (content: Buffer): string => checksumText(native.crc32c(content))

/** Returns the line for this content, with its newline. */
export function checkedLine(content: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`${checksum(content)} `), content, Buffer.from('\n')])
}

/** The content of a line that is given without its newline; undefined if the checksum does not match. */
export function contentOf(line: Buffer): Buffer | undefined {
  const content = line.subarray(9)
  if (line.length < 10 || line[8] !== 0x20 || line.latin1Slice(0, 8) !== checksum(content)) return undefined
  return content
}

/** The content of a file that consists of one checked line; undefined if the file is damaged. */
export function contentOfFile(bytes: Buffer): Buffer | undefined {
  return bytes.at(-1) === 10 ? contentOf(bytes.subarray(0, -1)) : undefined
}
