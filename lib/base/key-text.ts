// Keys as latin1 text, with one character for each byte. The text sorts like the bytes, and can be the key of a Map.

export const textOf = (key: Uint8Array): string =>
  Buffer.from(key.buffer, key.byteOffset, key.length).latin1Slice(0, key.length)

export const bytesOf = (key: string): Buffer => Buffer.from(key, 'latin1')

export function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 127) return false
  return true
}
