import { type Format, features, firstFormat, newestFormat, supports } from './features.ts'

/** The format version that a manifest or catalogue states (features.ts). It never falls. */
export type DataFormat = Format

/**
 * The format of a new directory. An older one takes it before its first write, and never by being read. It allows all
 * data but stored nulls, and the last release reads it.
 */
export const baseFormat = features.neighbours.format

export const isKnownFormat = (format: unknown): boolean =>
  typeof format === 'number' && Number.isInteger(format) && format >= firstFormat && format <= newestFormat

/** The data format of a manifest or catalogue that states this format version. */
export const dataFormatOf = (format: number | undefined): DataFormat =>
  isKnownFormat(format) ? (format as DataFormat) : firstFormat

export const laterFormat = (a: DataFormat = 1, b: DataFormat = 1): DataFormat => (a > b ? a : b)

/** The latest data format that all members of a cluster of this version read. A single server has no version. */
export function allowedFormat(clusterVersion: number | undefined): DataFormat {
  const supported = Object.values(features).filter((feature) => supports(clusterVersion, feature))
  return dataFormatOf(Math.max(firstFormat, ...supported.map(({ format }) => format)))
}
