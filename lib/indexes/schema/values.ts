// Reads the values of a schema's fields as numbers, tags and points. A value of another form is left out.

import { caseFolded } from './case-folding.ts'
import type { TagField } from './schema.ts'

const decimal = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i
const infinite = /^[+-]?inf(?:inity)?$/i

export function decimalOf(text: string): number | undefined {
  if (decimal.test(text)) return Number(text)
  if (!infinite.test(text)) return undefined
  return text[0] === '-' ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
}

export const comparedTag = ({ flags }: TagField, tag: string): string =>
  flags.includes('CASESENSITIVE') ? tag : caseFolded(tag)

/** Removes the outer spaces of a tag. As in Redis, a field without a separator keeps them. */
export const trimmedTag = ({ separator }: TagField, tag: string): string => (separator === '' ? tag : tag.trim())

export function tagsIn(
  field: TagField,
  values: readonly unknown[],
  compared: typeof comparedTag = comparedTag
): string[] {
  const tags: string[] = []
  for (const value of values) {
    if (typeof value === 'object') continue
    const text = String(value)
    for (const part of field.separator !== '' && text.includes(field.separator)
      ? text.split(field.separator)
      : [text]) {
      const tag = compared(field, trimmedTag(field, part))
      if (tag !== '' || field.flags.includes('INDEXEMPTY')) tags.push(tag)
    }
  }
  return tags
}

export const stringsIn = (values: readonly unknown[]): string[] => values.filter((value) => typeof value === 'string')

/** Returns the points among the values. A point is written as "longitude,latitude". */
export function pointsIn(values: readonly unknown[]): { longitude: number; latitude: number }[] {
  return stringsIn(values).flatMap((text) => {
    const parts = text.trim().split(/[ ,]+/, 3)
    const [longitude = Number.NaN, latitude = Number.NaN] = parts.map(decimalOf)
    return parts.length === 2 && Math.abs(longitude) <= 180 && Math.abs(latitude) <= 90 ? [{ longitude, latitude }] : []
  })
}
