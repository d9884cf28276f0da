// Checks the name of a space, and reads the stored names.

import { invalid } from '../base/errors.ts'
import { isWellFormed, nameOf } from '../bytes/codec.ts'
import { keyEncodingOf, valueEncodingOf } from '../bytes/encodings.ts'
import { EntryIterator, type IteratorContext } from '../read/iterator.ts'
import { namePrefix, systemSpace } from './space-records.ts'

const nameBytesMax = 255

export function checkName(name: unknown): asserts name is string {
  if (typeof name !== 'string' || name === '') {
    const given = name === '' ? 'an empty one' : nameOf(name)
    throw invalid(`The name of a space must be a string that is not empty, not ${given}.`)
  }
  const bytes = Buffer.byteLength(name)
  if (bytes > nameBytesMax) {
    throw invalid(`The name of a space is limited to ${nameBytesMax} bytes of utf8; this one has ${bytes}.`)
  }
  if (!isWellFormed(name)) throw invalid('The name of a space has a lone surrogate, which utf8 cannot hold.')
}

export function storedNames(context: Pick<IteratorContext, 'engine' | 'slabs' | 'clock' | 'turn'>): EntryIterator {
  const { engine, slabs, clock, turn } = context
  return new EntryIterator(
    {
      engine,
      space: systemSpace,
      keyEncoding: keyEncodingOf('utf8'),
      valueEncoding: valueEncodingOf('json'),
      turn,
      slabs,
      clock,
      view: () => 0,
      settle: () => undefined,
      settleSync: () => undefined,
      onClose: () => undefined
    },
    { prefix: namePrefix },
    { sequence: -1, timeMs: clock() }
  )
}
