// The table of features: its rules, the numbers that releases have stored and sent, and the tables of the manual.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { jsonOf, type LogObjectHeader } from '../../../lib/backup/archive/log/log-object.ts'
import { allowedFormat, dataFormatOf } from '../../../lib/base/data-format.ts'
import { type Feature, features, newestClusterVersion, newestFormat, supports } from '../../../lib/base/features.ts'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { oldestServedVersion } from '../../../server/base/peers/served-version.ts'
import { ownVersions, versionIn } from '../../../server/cluster/transport/handshake.ts'

const all: readonly Feature[] = Object.values(features)
const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, index) => first + index)
const distinct = (numbers: number[]) => [...new Set(numbers)].sort((a, b) => a - b)

describe('the table', () => {
  test('has a feature for each format, and for each cluster version that the last release lacks', () => {
    expect(distinct(all.map(({ format }) => format))).toEqual(range(1, newestFormat))
    const versions = distinct(all.map(({ clusterVersion }) => clusterVersion))
    expect(versions.filter((version) => version > lastRelease.clusterVersion)).toEqual(
      range(lastRelease.clusterVersion + 1, newestClusterVersion)
    )
  })

  test('turns on all features of a format together, and the formats in their order', () => {
    const versions = range(2, newestFormat).flatMap((format) =>
      distinct(all.flatMap((feature) => (feature.format === format ? feature.clusterVersion : [])))
    )
    expect(versions).toHaveLength(newestFormat - 1)
    expect(versions).toEqual(versions.toSorted((a, b) => a - b))
  })

  test('a cluster has a feature from its version on, and a single server has all', () => {
    expect([7, 8, 9, undefined].map((version) => supports(version, features.partialRoles))).toEqual([
      false,
      true,
      true,
      true
    ])
    expect(allowedFormat(undefined)).toBe(newestFormat)
  })

  test('released cluster versions keep their formats and their bits in the handshake', () => {
    expect(range(1, 6).map(allowedFormat)).toEqual([1, 2, 3, 3, 4, 5])
    expect([0, 0b1, 0b11, 0b111, 0b1111, 0b11111].map((bits) => versionIn({ features: bits }))).toEqual(range(1, 6))
    expect(versionIn(ownVersions)).toBe(newestClusterVersion)
  })

  test('a manifest of an unknown format has data format 1', () => {
    expect(range(1, 5).map(dataFormatOf)).toEqual([1, 2, 3, 4, 5])
    expect([undefined, Number.NaN, 0, 3.5, newestFormat + 1].map(dataFormatOf)).toEqual([1, 1, 1, 1, 1])
  })
})

describe('the manual', () => {
  /** The cells of the table whose header begins with `header`. Links are replaced by their text. */
  function rowsOf(page: string, header: string): string[][] {
    const text = readFileSync(new URL(`../../../docs/${page}`, import.meta.url), 'utf8')
    const blocks = text.replace(/\[(.*?)\]\(.*?\)/g, '$1').split(/\r?\n\r?\n/)
    const lines = blocks.find((block) => block.startsWith(header))?.match(/^\| .*\|/gm) ?? []
    return lines.slice(1).map((line) => line.slice(2, -2).split(' | '))
  }
  const numbersOf = (rows: string[][]) => rows.map(([number]) => Number(number))
  const numbersWith = (rows: string[][], words: string) => numbersOf(rows.filter(([, text]) => text?.includes(words)))

  type Name = keyof typeof features
  const names = Object.keys(features) as Name[]

  /** The words for each feature in versions.md if a serving cluster can lack it, and in files.md if it needs a format. */
  const words: Record<Name, { readonly turnedOn?: string; readonly stored?: string }> = {
    valueFilesAndCompression: { stored: 'value files and compressed blocks' },
    collections: { stored: 'collections' },
    indexes: {},
    hashAndVectorIndexes: { stored: 'indexes of hashes, vectors and schemas' },
    fieldExpiry: { stored: 'hash fields with an expiry' },
    neighbours: { stored: 'neighbours in a unique index' },
    storedNulls: { turnedOn: 'stored nulls', stored: 'indexes that store nulls' },
    partialRoles: { turnedOn: '`+@write` without `+@read`' }
  }

  test('versions.md lists each feature that a serving cluster can lack, with the cluster version that turns it on', () => {
    const rows = rowsOf('start/versions.md', '| cluster version |')
    expect(numbersOf(rows)).toEqual(range(oldestServedVersion + 1, newestClusterVersion).reverse())
    for (const name of names.filter((one) => features[one].clusterVersion > oldestServedVersion))
      expect(numbersWith(rows, words[name].turnedOn ?? name), name).toEqual([features[name].clusterVersion])
  })

  test('versions.md has the newest numbers, and each release has the format of its cluster version', () => {
    const releases = rowsOf('start/versions.md', '| version | commit |').map((row) => row.slice(2).map(Number))
    expect(releases[0]).toEqual([newestFormat, newestClusterVersion])
    for (const [format, version] of releases) expect(dataFormatOf(format)).toBe(allowedFormat(version))
  })

  test('versions.md says how to go back from each format that the last release lacks', () => {
    expect(numbersOf(rowsOf('start/versions.md', '| format | begins'))).toEqual(
      range(lastRelease.format + 1, newestFormat).reverse()
    )
  })

  test('files.md lists each feature with its format, and the format of the log objects', () => {
    const rows = rowsOf('internals/files.md', '| format | adds |')
    expect(numbersOf(rows)).toEqual(range(2, newestFormat))
    for (const name of names) {
      const { stored } = words[name]
      expect(stored === undefined ? [1] : numbersWith(rows, stored), name).toEqual([features[name].format])
    }
    for (const [format, , ofLogObjects] of rows) {
      const json = jsonOf({ dataFormat: dataFormatOf(Number(format)) } as LogObjectHeader)
      expect(JSON.parse(json.toString()).format).toBe(Number(ofLogObjects))
    }
  })
})
