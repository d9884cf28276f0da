import { type Format, features, firstFormat, newestFormat, supports } from './features.ts'

/**
 * The format version that the entries of a database need (features.ts). The manifest states it before the first such
 * entry is logged (indexes/model/records.ts has the exceptions), and it never falls. Format 2 concerns only files.
 */
export type DataFormat = Exclude<Format, typeof features.valueFilesAndCompression.format>

export const isKnownFormat = (format: unknown): boolean =>
  typeof format === 'number' && Number.isInteger(format) && format >= firstFormat && format <= newestFormat

/** The data format of a manifest or catalogue that states this format version. */
export const dataFormatOf = (format: number | undefined): DataFormat =>
  isKnownFormat(format) && format !== features.valueFilesAndCompression.format ? (format as DataFormat) : firstFormat

export const laterFormat = (a: DataFormat = 1, b: DataFormat = 1): DataFormat => (a > b ? a : b)

/** The latest data format that all members of a cluster of this version read. A single server has no version. */
export function allowedFormat(clusterVersion: number | undefined): DataFormat {
  const supported = Object.values(features).filter((feature) => supports(clusterVersion, feature))
  return dataFormatOf(Math.max(firstFormat, ...supported.map(({ format }) => format)))
}
