// Readers that check and convert values of the configuration, one for each kind of value. Files and the environment
// share them.

import { isIPv6 } from 'node:net'
import { isUrl, withoutSecrets } from '../../../lib/internal/base.ts'
import { isRegion, parseEndpoint as parseHttpUrl, parseKey, parseLocation } from '../../../lib/internal/tools.ts'

export interface Reader<T> {
  /** The expected value, as the end of a sentence. */
  readonly what: string
  /** The converted value, or undefined if it is invalid. */
  readonly read: (value: unknown) => T | undefined
  /** A remark about a valid value, for example how it is interpreted. */
  readonly note?: (value: unknown) => string | undefined
}

/** A list of maps. Each map needs all keys of `item`. */
export interface ListReader<T> extends Reader<readonly T[]> {
  readonly item: Readonly<Record<string, Reader<unknown>>>
}

export const text: Reader<string> = {
  what: 'a text',
  read: (value) => (typeof value === 'string' && value !== '' ? value : undefined)
}

/** YAML reads [::1] without quotes as a list. A host with a login would appear in the log. */
export const host: Reader<string> = {
  what: 'a host name or an address',
  read: (value) => {
    if (Array.isArray(value) && value.length === 1 && isIPv6(String(value[0]))) return value[0]
    return String(value).includes('@') ? undefined : text.read(value)
  }
}

/** The digits are octal, also where YAML has read them as a decimal number. */
export const fileMode: Reader<string> = {
  what: 'three octal digits such as 660',
  read: (value) => (['string', 'number'].includes(typeof value) ? /^0?([0-7]{3})$/.exec(String(value))?.[1] : undefined)
}

export const path: Reader<string> = {
  what: 'a path in the file system (only archive.url and backup.dir take the URL of a bucket)',
  read: (value) =>
    typeof value === 'string' && (isUrl(value) || value.includes('-----BEGIN ')) ? undefined : text.read(value)
}

/** A text that `check` does not throw for. */
const checked = (what: string, check: (given: string) => unknown): Reader<string> => ({
  what,
  read: (value) => {
    if (typeof value !== 'string') return undefined
    try {
      check(value)
      return value.trim()
    } catch {
      return undefined
    }
  }
})

export const bucketUrl: Reader<string> = checked('s3://bucket/prefix or file:///directory', (url) => parseLocation(url))

export const pathOrBucket: Reader<string> = {
  what: `a path, ${bucketUrl.what}`,
  read: (value) => path.read(value) ?? bucketUrl.read(value)
}

export const httpUrl: Reader<string> = checked('a URL such as https://s3.example.com', (url) => parseHttpUrl('', url))

function originOf(given: unknown): string | undefined {
  if (typeof given !== 'string' || !URL.canParse(given)) return undefined
  const { protocol, origin, href } = new URL(given)
  return ['http:', 'https:'].includes(protocol) && href === `${origin}/` ? origin : undefined
}

/** A list of URLs, or a text that separates them by commas. */
export const originList: Reader<readonly string[]> = {
  what: 'URLs such as https://etcd1:2379, with a scheme and without a path or a login',
  read: (value) => {
    const given = typeof value === 'string' ? value.replace(/,\s*$/, '').split(',') : value
    const origins = Array.isArray(given) ? given.map(originOf) : [undefined]
    return origins.every((origin) => origin !== undefined) ? origins : undefined
  }
}

export const encryptionKey: Reader<string> = checked('32 bytes in hex or base64 (openssl rand -hex 32)', (key) =>
  parseKey(key)
)

export const region: Reader<string> = {
  what: 'a region such as eu-central-1',
  read: (value) => (isRegion(value) ? value : undefined)
}

/** Removes what editors and `echo` put around a secret: a byte order mark, and line breaks at the end. */
export const bareSecret = (secret: string): string => secret.replace(/^\ufeff|[\r\n]+$/g, '')

/** Node.js replaces the bytes of a variable that are not UTF-8 by U+FFFD, so such a secret is not the one that was meant. */
export const secretText: Reader<string> = {
  what: 'a text in UTF-8',
  read: (value) => (typeof value === 'string' && !value.includes('\ufffd') ? text.read(bareSecret(value)) : undefined)
}

/** The number or boolean that a text spells; otherwise the text. Variables and templates produce only texts. */
export function speltValue(given: string): string | number | boolean {
  if (/^-?\d+$/.test(given)) return Number(given)
  if (/^(true|yes|on)$/i.test(given)) return true
  return /^(false|no|off)$/i.test(given) ? false : given
}

const dayMs = 86_400_000
const unitMs: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: dayMs }

/** The milliseconds of a duration such as 6h; NaN for other texts. */
export function durationMs(given: string): number {
  const [, count, unit = ''] = /^(\d+) ?([smhd])$/.exec(given) ?? []
  return Number(count) * (unitMs[unit] ?? Number.NaN)
}

/** The upper limit is that of a timer. */
export const duration: Reader<string> = {
  what: 'a duration from 1s to 24d, such as 30m or 6h',
  read: (value) =>
    typeof value === 'string' && durationMs(value) > 0 && durationMs(value) <= 24 * dayMs ? value : undefined
}

export const longDuration: Reader<string> = {
  what: 'a duration such as 12h or 30d',
  read: (value) =>
    typeof value === 'string' && durationMs(value) > 0 && Number.isSafeInteger(durationMs(value)) ? value : undefined
}

export const trueOrFalse: Reader<boolean> = {
  what: 'true or false',
  read: (value) => (typeof value === 'boolean' ? value : undefined)
}

export const integer = (first: number, last: number): Reader<number> => ({
  what: `a whole number from ${first} to ${last}`,
  read: (value) =>
    typeof value === 'number' && Number.isInteger(value) && value >= first && value <= last ? value : undefined
})

export const port: Reader<number> = integer(0, 65_535)

export const oneOf = <const T extends string>(...words: T[]): Reader<T> => ({
  what: words.map((word) => JSON.stringify(word)).join(' or '),
  read: (value) => words.find((word) => word === value)
})

const units: Readonly<Record<string, number>> = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 }

/** A size such as 64MiB, converted to bytes. */
export const size: Reader<number> = { what: 'a size with a unit such as 64MiB', read: bytesOf }

/** Bytes per second. */
export const rate: Reader<number> = {
  what: 'a size of at least 1MiB, such as 64MiB',
  read: (value) => ((bytesOf(value) ?? 0) >= 2 ** 20 ? bytesOf(value) : undefined)
}

function bytesOf(value: unknown): number | undefined {
  const parts = typeof value === 'string' ? /^(\d+(?:\.\d+)?) ?([KMGT]iB|B)$/.exec(value) : null
  if (parts === null) return undefined
  const bytes = Math.floor(Number(parts[1]) * (units[parts[2] ?? ''] ?? Number.NaN))
  return Number.isSafeInteger(bytes) ? bytes : undefined
}

const bytesPerCachedEntry = 4 * 2 ** 10

const entriesOf = (value: unknown): number | undefined =>
  typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : undefined

/** A size, or a bare number of entries, which count as 4 KiB each. */
export const cacheSize: Reader<number> = {
  what: 'a size with a unit such as 64MiB, or a number of entries',
  read: (value) => {
    const entries = entriesOf(value)
    return entries === undefined ? bytesOf(value) : entries * bytesPerCachedEntry
  },
  note: (value) => {
    const entries = entriesOf(value)
    if (entries === undefined) return undefined
    return `${entries} entries are taken as 4 KiB each, ${entries * bytesPerCachedEntry} bytes.`
  }
}

export interface Peer {
  readonly host: string
  readonly port: number
}

/** A network address. An IPv6 address may stand in brackets. */
export const endpoint: Reader<string> = {
  what: 'host:port',
  read: (value) => (typeof value === 'string' && parseEndpoint(value) !== undefined ? value : undefined)
}

export function parseEndpoint(text: string): Peer | undefined {
  const parts = /^(?:\[([^\]]+)\]|([^\s@[\]]+)):(\d{1,5})$/.exec(text)
  const port = Number(parts?.[3])
  return parts === null || port === 0 || port > 65_535 ? undefined : { host: parts[1] ?? parts[2] ?? '', port }
}

/** The list of peers: a list of maps in a file, host:port pairs separated by commas elsewhere. */
export const peers: ListReader<Peer> = {
  what: 'a list',
  item: { host, port },
  read: (value) => {
    if (value === null) return []
    if (Array.isArray(value)) return value as readonly Peer[]
    if (typeof value !== 'string') return undefined
    const named = value
      .replace(/,\s*$/, '')
      .split(',')
      .map((peer) => parseEndpoint(peer.trim()))
    return named.every((peer) => peer !== undefined) ? named : undefined
  }
}

export const isList = (reader: Reader<unknown>): reader is ListReader<unknown> => 'item' in reader

/** A value as error messages show it. */
export function shown(value: unknown): string {
  if (Array.isArray(value)) return 'a list'
  if (typeof value === 'string') return JSON.stringify(withoutSecrets(value))
  return typeof value === 'object' && value !== null ? 'a map' : JSON.stringify(value)
}
