// The fuel of the compiled run, and the way to give a run up. All runs share one counter of fuel, because runs are
// never nested, and a run that is resumed sets the counter again.

/** The fuel of a short run. 1 pays for about 10 ns, 32 bytes of strings, or up to 64 bytes of tables or frames. */
export const fuelMax = 390_000

export const fuel = { left: 0 }

/** The error that gives a run up. All runs share it, because capturing a stack trace takes longer than most runs. */
export const outsideSubset = new Error('The script needs WebAssembly.')

export function giveUp(): never {
  throw outsideSubset
}

/** REQUIRES: `amount` is an integer and not negative. */
export function burn(amount: number): void {
  fuel.left -= amount
  if (fuel.left < 0) giveUp()
}

/** Burns any amount that is not negative. `fuel.left` stays a small integer, with which V8 is faster. */
export const burnAny = (amount: number): void => (amount > fuelMax ? giveUp() : burn(amount | 0))

/** Burns the fuel for a native copy or comparison of this many bytes of an existing string. */
export const burnBytes = (count: number): void => burn(2 + (count >>> 5))

/** Burns the fuel for a loop or a regular expression that reads this many bytes. */
export const burnScan = (count: number): void => burn(1 + (count >>> 2))
