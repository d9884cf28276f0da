// Refuses a key that is named but has not arrived, as in `{ encryptionKey: process.env.KEY }` without that variable. Callers
// do that only where the call would otherwise leave data open, because programs also pass `undefined` on purpose.

import { invalid, type VarveError } from '../base/errors.ts'

/** Whether the option is named, but has no value. @internal */
export const isUnset = (options: unknown, name: string): boolean =>
  typeof options === 'object' && options !== null && name in options && options[name as keyof object] === undefined

/** `name` may begin with the path of its object, and `effect` continues the sentence. @internal */
export function unsetKey(name: string, effect: string): VarveError {
  const spread = `...(key && { ${name.split('.').at(-1)}: key })`
  return invalid(
    `${name} is undefined, so ${effect}. Check where the key comes from. If you want none, leave the option out, as in { ${spread} }.`
  )
}
