// The fuel of the compiled run, and the way to give a run up. Runs are never nested, and one that is resumed refuels, so all share one tank.

/**
 * The fuel of a short run. An amount of 1 pays for about 10 ns, for 32 bytes of strings, or for up to about 64 bytes of
 * tables and frames.
 */
export const fuelMax = 390_000

export const fuel = { left: 0 }

/** One instance serves all runs, because a stack trace takes longer than most of them. */
export const outsideSubset = new Error('The script needs WebAssembly.')

export function giveUp(): never {
  throw outsideSubset
}

/** REQUIRES: `amount` is an integer and not negative. */
export function burn(amount: number): void {
  fuel.left -= amount
  if (fuel.left < 0) giveUp()
}

/** For any amount that is not negative. The rest of the fuel stays a small integer, with which V8 is faster. */
export const burnAny = (amount: number): void => (amount > fuelMax ? giveUp() : burn(amount | 0))

/** For bytes of an existing string that are copied or compared natively. */
export const burnBytes = (count: number): void => burn(2 + (count >>> 5))

/** For bytes that a loop or a regular expression reads. */
export const burnScan = (count: number): void => burn(1 + (count >>> 2))
