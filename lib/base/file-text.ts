// The text in the bytes of a file that a user has written, such as a configuration or a secret. It has to be UTF-8,
// with or without a byte order mark.

/** Returns undefined for other bytes. A zero is refused too, because UTF-16 without a mark may be valid UTF-8. */
export function textInFile(bytes: Uint8Array): string | undefined {
  try {
    return bytes.includes(0) ? undefined : new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    return undefined
  }
}

/** Throws an error whose message has no full stop at its end, and never quotes the text. */
export function decodeFile(bytes: Uint8Array, name: string): string {
  const text = textInFile(bytes)
  if (text === undefined) throw new Error(`${name} is not text in UTF-8. Save the file as UTF-8`)
  return text
}
