// Tells whether an object has become garbage.
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

export async function collectGarbage(): Promise<void> {
  // A WeakRef keeps its target until the end of the turn in which it was made or read.
  await setImmediate()
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
}

/** Runs `work` in a method of an object, as a request does. Resolves to whether anything keeps that object afterwards. */
export async function keepsCaller(work: () => unknown): Promise<boolean> {
  class Caller {
    call(): WeakRef<Caller> {
      work()
      return new WeakRef(this)
    }
  }
  const caller = new Caller().call()
  await collectGarbage()
  return caller.deref() !== undefined
}
