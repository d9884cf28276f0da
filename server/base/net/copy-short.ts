/** Copies `length` bytes. For few bytes a loop is faster than the call of a native function. */
export function copyShort(from: Uint8Array, at: number, length: number, to: Uint8Array, start: number): void {
  if (length > 64) to.set(length === from.length ? from : from.subarray(at, at + length), start)
  else for (let i = 0; i < length; i++) to[start + i] = from[at + i] as number
}
