// The table of features: its rules, the numbers that releases have stored and sent, and the tables of the manual.
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { jsonOf, type LogObjectHeader } from '../../../lib/backup/archive/log/log-object.ts'
import { allowedFormat, dataFormatOf } from '../../../lib/base/data-format.ts'
import { type Feature, features, newestClusterVersion, newestFormat, supports } from '../../../lib/base/features.ts'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { ownVersions, versionIn } from '../../../server/cluster/transport/handshake.ts'

const all: readonly Feature[] = Object.values(features)
const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, index) => first + index)
const distinct = (numbers: number[]) => [...new Set(numbers)].sort((a, b) => a - b)

describe('the table', () => {
  test('has a feature for each format and cluster version up to the newest', () => {
    expect(distinct(all.map(({ format }) => format))).toEqual(range(1, newestFormat))
    expect(distinct(all.map(({ clusterVersion }) => clusterVersion))).toEqual(range(2, newestClusterVersion))
  })

  test('turns on all features of a format together, and the formats in their order', () => {
    const versions = range(2, newestFormat).flatMap((format) =>
      distinct(all.flatMap((feature) => (feature.format === format ? feature.clusterVersion : [])))
    )
    expect(versions).toHaveLength(newestFormat - 1)
    expect(versions).toEqual(versions.toSorted((a, b) => a - b))
  })

  test('a cluster has a feature from its version on, and a single server has all', () => {
    expect([3, 4, 5, undefined].map((version) => supports(version, features.shards))).toEqual([false, true, true, true])
    expect(allowedFormat(undefined)).toBe(newestFormat)
  })

  test('released cluster versions keep their formats and their bits in the handshake', () => {
    expect(range(1, 6).map(allowedFormat)).toEqual([1, 1, 3, 3, 4, 5])
    expect([0, 0b1, 0b11, 0b111, 0b1111, 0b11111].map((bits) => versionIn({ features: bits }))).toEqual(range(1, 6))
    expect(versionIn(ownVersions)).toBe(newestClusterVersion)
  })

  test('a manifest of format 2 or of an unknown format has data format 1', () => {
    expect(range(1, 5).map(dataFormatOf)).toEqual([1, 1, 3, 4, 5])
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

  // The manual does not list the peer services, because they need neither a format nor `upgrade finalize`.
  type Name = Exclude<keyof typeof features, 'peerServices'>
  const names = Object.keys(features).filter((name) => name !== 'peerServices') as Name[]

  /** The words for each feature in versions.md, and in files.md if it needs a format. */
  const words: Record<Name, readonly [turnedOn: string, stored?: string]> = {
    memberChanges: ['changes of members'],
    memberReturn: ['the return of a member'],
    swapDatabases: ['SWAPDB'],
    loggedExpiries: ['`expire` changes'],
    valueFilesAndCompression: ['value files, compression', 'value files and compressed blocks'],
    collections: ['collections', 'collections'],
    pagedBitmaps: ['paged bitmaps', 'paged bitmaps'],
    blockingPops: ['blocking pops'],
    detailedAclRules: ['detailed ACL rules'],
    shards: ['shards'],
    indexes: ['indexes'],
    hashAndVectorIndexes: ['indexes', 'indexes of hashes, vectors and schemas'],
    fieldExpiry: ['the expiry of hash fields', 'hash fields with an expiry'],
    jsonAndSearch: ['the JSON and search commands'],
    eviction: ['eviction'],
    followingImport: ['`import --follow`'],
    neighbours: ['neighbouring long integers', 'neighbours in a unique index'],
    sha256Passwords: ['passwords as SHA-256'],
    encryptedMembers: ['encrypted members'],
    importSourceFacts: ['the source of an open import'],
    progressReports: ['reports of slow disks'],
    storedNulls: ['stored nulls', 'indexes that store nulls'],
    partialRoles: ['`+@write` without `+@read`']
  }

  test('versions.md lists each feature that the last release lacks, with the cluster version that turns it on', () => {
    const rows = rowsOf('start/versions.md', '| cluster version |')
    expect(numbersOf(rows)).toEqual(range(lastRelease.clusterVersion + 1, newestClusterVersion).reverse())
    for (const name of names.filter((one) => features[one].clusterVersion > lastRelease.clusterVersion))
      expect(numbersWith(rows, words[name][0]), name).toEqual([features[name].clusterVersion])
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
      const stored = words[name][1]
      expect(stored === undefined ? [1] : numbersWith(rows, stored), name).toEqual([features[name].format])
    }
    for (const [format, , ofLogObjects] of rows) {
      const json = jsonOf({ dataFormat: dataFormatOf(Number(format)) } as LogObjectHeader)
      expect(JSON.parse(json.toString()).format).toBe(Number(ofLogObjects))
    }
  })
})
