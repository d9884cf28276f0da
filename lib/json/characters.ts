// The bytes that have a meaning in JSON.

export const space = 0x20
export const quote = 0x22
export const comma = 0x2c
export const minus = 0x2d
export const colon = 0x3a
export const openArray = 0x5b
export const backslash = 0x5c
export const closeArray = 0x5d
export const letterU = 0x75
export const openObject = 0x7b
export const closeObject = 0x7d

export const isWhitespace = (byte: number | undefined): boolean =>
  byte === space || byte === 0x0a || byte === 0x0d || byte === 0x09
export const isOpening = (byte: number | undefined): boolean => byte === openArray || byte === openObject
export const isClosing = (byte: number | undefined): boolean => byte === closeArray || byte === closeObject
