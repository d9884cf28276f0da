// Most instructions only copy a value into a register. Such a *load* is a number that the loop in calls.ts executes
// itself, which is several times faster than to call a closure.
//
//   bits 0 to 2: the source     bits 3 to 10: the register     from bit 11 on: the index in the source

/** `outer` has the registers of the function that contains this one, and `child` makes a closure of an inner one. */
export const sources = { register: 1, constant: 2, outer: 3, global: 4, child: 5 } as const

/** Stands for an instruction that is no load. */
export const noLoad = 0

export const loadOf = (register: number, source: keyof typeof sources, index: number): number =>
  sources[source] | (register << 3) | (index << 11)

export const sourceOf = (load: number): number => load & 7
export const registerOf = (load: number): number => (load >> 3) & 0xff
export const indexOf = (load: number): number => load >> 11
