// The hash slots of Redis Cluster: CRC16 (XMODEM) of the key's hash tag modulo 16 384. The hash tag is the text between
// the first { and the next }; if that is empty or missing, it is the whole key. varve stores nothing by slot.

export const slotCount = 16_384

const table = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8
  for (let bit = 0; bit < 8; bit++) crc = (crc & 0x8000) === 0 ? crc << 1 : (crc << 1) ^ 0x1021
  return crc & 0xffff
})

const open = 0x7b
const close = 0x7d

export const slotOf = (key: Uint8Array): number => slotAt(key, 0, key.length)

export function slotAt(bytes: Uint8Array, start: number, end: number): number {
  let from = start
  while (from < end && bytes[from] !== open) from++
  let to = ++from
  while (to < end && bytes[to] !== close) to++
  return to < end && to > from ? hashOf(bytes, from, to) : hashOf(bytes, start, end)
}

/** Undefined if the keys have several slots, or if there are none. */
export function commonSlotOf(keys: readonly Uint8Array[]): number | undefined {
  const slot = keys[0] && slotOf(keys[0])
  for (let i = 1; i < keys.length; i++) if (slotOf(keys[i] as Uint8Array) !== slot) return undefined
  return slot
}

function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let crc = 0
  for (let at = start; at < end; at++)
    crc = ((crc << 8) & 0xffff) ^ (table[(crc >> 8) ^ (bytes[at] as number)] as number)
  return crc % slotCount
}
