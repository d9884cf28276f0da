// Keys as latin1 text, with one character for each byte. The text sorts like the bytes, and can be the key of a Map.

/** Up to this length a loop writes text faster than a call into the runtime. */
const shortTextMax = 40

export const textOf = (key: Uint8Array): string =>
  (key instanceof Buffer ? key : Buffer.from(key.buffer, key.byteOffset, key.length)).latin1Slice(0, key.length)

export function bytesOf(key: string): Buffer {
  if (key.length > shortTextMax) return Buffer.from(key, 'latin1')
  const bytes = Buffer.allocUnsafe(key.length)
  for (let i = 0; i < key.length; i++) bytes[i] = key.charCodeAt(i)
  return bytes
}

export function isAscii(text: string): boolean {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 127) return false
  return true
}
