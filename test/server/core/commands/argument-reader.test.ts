// The reader with which commands parse their options.
import { expect, test } from 'vitest'
import { ArgumentReader } from '../../../../server/core/commands/base/argument-reader.ts'
import { refuse } from '../../../../server/core/commands/base/arguments.ts'
import { CommandRefusal } from '../../../../server/core/commands/base/keyspace.ts'

const argumentsOf = (line: string): Buffer[] => line.split(' ').map((word) => Buffer.from(word))

function refusalOf(read: () => unknown): string | undefined {
  try {
    read()
    return undefined
  } catch (error) {
    if (error instanceof CommandRefusal && error.reply.kind === 'error') return error.reply.message
    throw error
  }
}

test('options are read in any case, and their values as they are', () => {
  const reader = new ArgumentReader(argumentsOf('key limit -3 9223372036854775807 Desc a b'), 1)
  expect([reader.option(), reader.integer(), reader.bigint()]).toEqual(['LIMIT', -3, 2n ** 63n - 1n])
  expect([reader.take('REV'), reader.subject, reader.at]).toEqual([undefined, 'LIMIT', 4])
  expect([reader.take('ASC', 'DESC'), String(reader.last), reader.left]).toEqual(['DESC', 'Desc', 2])
  expect([reader.list(2).join(), reader.isAtEnd, reader.take('ASC')]).toEqual(['a,b', true, undefined])
})

test('a missing argument is a syntax error, whatever the error for an invalid one is', () => {
  const reader = new ArgumentReader(argumentsOf('x 0'))
  expect(refusalOf(() => reader.list(3))).toBe('syntax error')
  expect(refusalOf(() => reader.integer())).toBe('value is not an integer or out of range')
  expect(refusalOf(() => reader.atLeast(1, 'too small'))).toBe('too small')
  expect(refusalOf(() => reader.atLeast(1, 'too small'))).toBe('syntax error')
})

test('a command may have its own error for a missing argument', () => {
  const onMissing = ({ subject, at }: ArgumentReader, expected?: string) => refuse(`${subject} ${at} ${expected}`)
  const reader = new ArgumentReader(argumentsOf('from'), 0, onMissing)
  reader.option()
  expect(refusalOf(() => reader.bytes('a key'))).toBe('FROM 1 a key')
})
