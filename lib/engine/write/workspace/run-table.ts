// The limits of a run (member-run.ts, entry-run.ts), its buffer, and the open-addressing table by which it finds the write
// of a key.
import { SlabBuffer } from '../../../base/slab-buffer.ts'

/** Neither growing a run nor copying it into its batch takes more than a few milliseconds. */
export const runMax = { count: 131_072, bytes: 4_194_304 } as const
export const firstSlots = 1_024
export const firstBytes = 16_384
const growth = 4
/** Keys that were chosen for their equal hashes end a run, and so cannot make it slow. */
export const probesMax = 128

// A slot has the hash of a key, and the position of its newest operation plus one; 0 if the slot is free.
export const hashField = 0
export const positionField = 1
export const fields = 2

export function grownSlots(old: Int32Array): Int32Array<ArrayBuffer> {
  const slots = new Int32Array(growth * old.length)
  const mask = slots.length - fields
  for (let from = 0; from < old.length; from += fields) {
    if (old[from + positionField] === 0) continue
    let slot = (old[from + hashField] as number) & mask
    while (slots[slot + positionField] !== 0) slot = (slot + fields) & mask
    slots[slot + hashField] = old[from + hashField] as number
    slots[slot + positionField] = old[from + positionField] as number
  }
  return slots
}

/** A run's buffer has its memory to itself, so the positions in both are the same. */
export const partOf = ({ buffer }: Buffer<ArrayBuffer>, start: number, end: number): Buffer =>
  new SlabBuffer(buffer, start, end - start)

export function grownBuffer(old: Buffer): Buffer<ArrayBuffer> {
  const grown = Buffer.allocUnsafeSlow(growth * old.length)
  grown.set(old)
  return grown
}
