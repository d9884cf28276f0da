// Checks a flag that takes a duration. A number without a unit means seconds.
import { InvalidArgumentError } from 'commander'
import { duration } from '../../base/config/readers.ts'

export function parseDuration(text: string): string {
  const given = duration.read(/^\d+$/.test(text) ? `${text}s` : text)
  if (given === undefined) throw new InvalidArgumentError(`It must be ${duration.what}.`)
  return given
}
