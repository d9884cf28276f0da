// One test of Keyv's suite gives one adapter to two instances with different namespaces, which `varve/keyv` refuses.
import * as vitest from 'vitest'

const sharesAdapter = "iterator() doesn't yield values from other namespaces"

const it = (name: string, run: vitest.TestFunction): void =>
  name === sharesAdapter
    ? vitest.test(name, (context) => vitest.expect(run(context)).rejects.toThrow('its own new KeyvVarve'))
    : vitest.test(name, run)

/** For `keyvIteratorTests`. It expects that refusal. */
export const iteratorRunner = { ...vitest, it } as typeof vitest
