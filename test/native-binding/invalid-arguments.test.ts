// Calls every function with invalid arguments. Each call must return a value or throw an Error with a code, and never
// crash.
// asan: yes

import { describe, expect, test } from 'vitest'
import native from '#native'
import { campaign } from '../support/campaign.ts'
import { sampleInCi } from '../support/ci-size.ts'
import { isLinux, skipUnless } from '../support/skip.ts'
import { listen } from './support/jobs.ts'
import {
  createObjects,
  type FunctionName,
  type NativeObjects,
  reactorFunctions,
  releaseObjects,
  validArguments
} from './support/valid-arguments.ts'

/** Without a limit (0), a segment of 2^32 bytes is really allocated, which takes seconds. */
const diskBytes = campaign('disk of invalid arguments', { short: 64 << 20, long: 0, instrumented: 0 })

let objects: NativeObjects

/** Runs `body` with its own set of objects. */
function withObjects(body: () => void): void {
  objects = createObjects()
  native.memoryCapacity(objects.fs, diskBytes)
  try {
    body()
  } finally {
    releaseObjects(objects)
    listen()
  }
}

function detached<Kind extends Uint8Array | Uint32Array | Int32Array | Float64Array>(array: Kind): Kind {
  structuredClone(array.buffer, { transfer: [array.buffer as ArrayBuffer] })
  return array
}

const throwing = (): object =>
  new Proxy(
    {},
    {
      get() {
        throw new Error('a getter that throws')
      }
    }
  )

/** Invalid arguments. They are created for each call, because a call may consume them. */
const invalidValues: Record<string, (objects: NativeObjects) => unknown> = {
  undefined: () => undefined,
  null: () => null,
  true: () => true,
  NaN: () => Number.NaN,
  Infinity: () => Number.POSITIVE_INFINITY,
  '-1': () => -1,
  '-Infinity': () => Number.NEGATIVE_INFINITY,
  '0': () => 0,
  '0.5': () => 0.5,
  '2^32': () => 2 ** 32,
  '2^53': () => 2 ** 53,
  '1e300': () => 1e300,
  'a bigint': () => 1n,
  'a symbol': () => Symbol('junk'),
  'an empty string': () => '',
  'a lone surrogate': () => '\ud800',
  'a long string': () => 'x'.repeat(70_000),
  'an object': () => ({}),
  'an object that throws': throwing,
  'an array': () => [],
  'an array of junk': () => [undefined, -1, {}],
  'an array whose element throws': () => {
    const array: unknown[] = [1]
    Object.defineProperty(array, 0, {
      get() {
        throw new Error('an element that throws')
      }
    })
    return array
  },
  'a function': () => () => {},
  'an ArrayBuffer': () => new ArrayBuffer(8),
  'an empty Uint8Array': () => new Uint8Array(0),
  'a short Uint8Array': () => new Uint8Array(3),
  'a detached Uint8Array': () => detached(new Uint8Array(200)),
  'a detached Uint32Array': () => detached(new Uint32Array(50)),
  'a detached Int32Array': () => detached(new Int32Array(50)),
  'a detached Float64Array': () => detached(new Float64Array(50)),
  'a Uint16Array': () => new Uint16Array(100),
  'an empty Uint32Array': () => new Uint32Array(0),
  'an empty Int32Array': () => new Int32Array(0),
  'a short Float64Array': () => new Float64Array(1),
  'a DataView': () => new DataView(new ArrayBuffer(100)),
  'a handle of an engine': ({ engine }) => engine,
  'a handle of a memtable': ({ memtable }) => memtable,
  'a handle with another generation': ({ engine }) => engine + (1 << 18)
}

const call = (name: FunctionName, args: readonly unknown[]): unknown =>
  (native[name] as (...args: readonly unknown[]) => unknown)(...args)

function expectNativeError(error: unknown): void {
  // An assertion costs more than the call that it checks, so it is only made to report a failure.
  if (error instanceof Error && /^[A-Z_]+$/.test((error as native.NativeError).code ?? '')) return
  expect(error).toBeInstanceOf(Error)
  const { code, message } = error as native.NativeError
  if (!/that throws$/.test(message)) expect(code).toMatch(/^[A-Z_]+$/)
}

/** Calls a function, waits for the jobs that it has started, and checks all errors. */
function attempt(name: FunctionName, args: readonly unknown[]): void {
  try {
    call(name, args)
  } catch (error) {
    expectNativeError(error)
  }
  while (native.step(objects.executor));
  const outcomes = native.drain()
  for (let i = 1; i < outcomes.length; i += 3) if (outcomes[i] !== undefined) expectNativeError(outcomes[i])
}

/** Copies of an array or object, in each of which one element or property is replaced. */
function* variants(value: unknown, replacement: unknown): Generator<unknown> {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return
  for (const key of Object.keys(value)) {
    const inner = (value as Record<string, unknown>)[key]
    const replaced = (by: unknown): unknown =>
      Array.isArray(value) ? Object.assign([...value], { [key]: by }) : { ...value, [key]: by }
    yield replaced(replacement)
    for (const variant of variants(inner, replacement)) yield replaced(variant)
  }
}

function tryInEachPosition(name: FunctionName, make: (objects: NativeObjects) => unknown): void {
  const { length } = validArguments[name](objects)
  attempt(
    name,
    Array.from({ length: Math.max(length, 1) }, () => make(objects))
  )
  for (let i = 0; i < length; i++) {
    const args = [...validArguments[name](objects)]
    const inside = [...variants(args[i], make(objects))]
    args[i] = make(objects)
    attempt(name, args)
    for (const variant of inside) {
      const again = [...validArguments[name](objects)]
      again[i] = variant
      attempt(name, again)
    }
  }
}

describe.each(Object.keys(validArguments) as FunctionName[])('%s', (name) => {
  const isAvailable = isLinux || !reactorFunctions.includes(name)
  test.runIf(skipUnless('reactor', isAvailable, 'needs epoll, which only Linux has'))('accepts valid arguments', () => {
    withObjects(() => {
      if (name !== 'openWal') call(name, validArguments[name](objects))
      attempt('drain', [])
    })
  })

  const makers = sampleInCi(Object.values(invalidValues), 8)
  test('survives invalid arguments in every position', () => {
    for (const make of makers) withObjects(() => tryInEachPosition(name, make))
  })

  test('survives too few arguments', () => {
    withObjects(() => {
      const { length } = validArguments[name](objects)
      for (let i = 0; i < length; i++) attempt(name, validArguments[name](objects).slice(0, i))
    })
  })
})

test('a getter that releases a used handle does no harm', () => {
  withObjects(() => {
    const [engine, request] = validArguments.flushJob(objects) as [native.Engine, object]
    const release = (): undefined => {
      releaseObjects({ ...objects, executor: native.steppedExecutor(0) })
      return undefined
    }
    const evil = { ...request }
    Object.defineProperty(evil, 'facts', { get: release, enumerable: true })
    attempt('flushJob', [engine, evil])
  })
})
