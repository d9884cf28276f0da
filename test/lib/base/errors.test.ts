// The errors that an open database stores: what they keep in the heap, and what they advise.
import { expect, test } from 'vitest'
import { poisoned, toVarveError, VarveError, withoutFrames } from '../../../lib/base/errors.ts'
import { keepsCaller } from '../../support/garbage.ts'

test('withoutFrames frees the frames of an error and of its causes, and keeps the text of its stack', async () => {
  const stored: Error[] = []
  const make = (): Error => new Error('outer', { cause: new Error('inner') })
  expect(await keepsCaller(() => stored.push(make()))).toBe(true)
  expect(await keepsCaller(() => stored.push(withoutFrames(make())))).toBe(false)
  expect(stored[1]?.stack).toContain('Caller.call')
})

test('it accepts a circle of causes, and what is no error', () => {
  const error = new Error('circle')
  error.cause = error
  expect([withoutFrames(error), withoutFrames('text')]).toEqual([error, 'text'])
})

test('it returns an error whose stack or cause cannot be read', () => {
  for (const property of ['stack', 'cause']) {
    const error = Object.defineProperty(new Error('outer'), property, {
      get() {
        throw new Error(`no ${property}`)
      }
    })
    expect(withoutFrames(error) === error).toBe(true)
  }
})

test.each([
  ['NOT_FOUND', 'restore a backup, then open the database again.'],
  ['IO_ERROR', 'Open the database again to continue.']
])('the advice of a poisoned database follows the native code %s, also within another error', (code, advice) => {
  const native = Object.assign(new Error('rename failed'), { code })
  const converted = toVarveError(native)
  const wrapped = new VarveError('VARVE_IO_ERROR', 'CURRENT could not be replaced', { cause: converted })
  for (const cause of [native, converted, wrapped]) expect(poisoned(cause).message).toContain(advice)
})
