// An error that is stored must not keep the objects of the call in which it was made.
import { expect, test } from 'vitest'
import { withoutFrames } from '../../../lib/base/errors.ts'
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
