// The fuel of the compiled run, and the way to give a run up. Runs are synchronous and never nested, so all share one tank.

/** A unit stands for about 10 ns, or for `bytesPerUnit` bytes of memory. So a run allocates at most 12 MiB. */
export const fuelMax = 390_000
const bytesPerUnit = 32

export const fuel = { left: 0 }

/** One instance serves all runs, because a stack trace takes longer than most of them. */
export const outsideSubset = new Error('The script needs WebAssembly.')

export function giveUp(): never {
  throw outsideSubset
}

export function burn(units: number): void {
  fuel.left -= units | 0
  if (fuel.left < 0 || units > fuelMax) giveUp()
}

/** For bytes that are copied or compared natively. */
export const burnBytes = (count: number): void => burn(2 + count / bytesPerUnit)

/** For bytes that a loop or a regular expression reads. */
export const burnScan = (count: number): void => burn(1 + (count >> 2))
