// State that all copies of this code in a thread share. A hot reload or a second module format makes such a copy.

/** The value with this name, which the first call creates. Other versions of varve get it too, so it must keep its form. */
export function threadState<State>(name: string, create: () => State): State {
  const all = globalThis as { [name: symbol]: State | undefined }
  const key = Symbol.for(`varve.${name}`)
  all[key] ??= create()
  return all[key]
}
