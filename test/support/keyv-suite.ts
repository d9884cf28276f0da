// What the test suite of Keyv needs to run here. It is written for Keyv 5, but has the types of the installed Keyv 6.
import type { Keyv } from 'keyv'
import { Keyv as Keyv5 } from 'keyv5'
import * as vitest from 'vitest'

export const keyv5OfSuite = Keyv5 as unknown as typeof Keyv

const runnerWith = (it: (name: string, run: vitest.TestFunction) => void) => ({ ...vitest, it }) as typeof vitest

/** This test expects one boolean, where Keyv 6 returns one for each key. */
export const onlyKeyv5 = '.deleteMany([keys]) with nonexistent keys resolves to false'

/** For the suite under Keyv 6. It expects that test to fail. */
export const keyv6Runner = runnerWith((name, run) => (name === onlyKeyv5 ? vitest.test.fails : vitest.test)(name, run))

/** This test gives one adapter to two instances with different namespaces, which `varve/keyv` refuses. */
const sharesAdapter = "iterator() doesn't yield values from other namespaces"

/** For `keyvIteratorTests`. It expects that refusal. */
export const iteratorRunner = runnerWith((name, run) =>
  name === sharesAdapter
    ? vitest.test(name, (context) => vitest.expect(run(context)).rejects.toThrow('its own new KeyvVarve'))
    : vitest.test(name, run)
)
