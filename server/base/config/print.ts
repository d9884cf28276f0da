// Prints the effective configuration as YAML that can be saved and loaded again, with the source of each value as a
// comment. Secrets are never shown.

import { existsSync } from 'node:fs'
import { type KeyName, type Setting, table } from './keys.ts'
import type { Effective } from './load.ts'
import { mayBeSecret } from './secret-files.ts'

const hidden = '***'

/** The settings that differ from the defaults, or with `all` every key. Keys without a value are left out. */
export function shownSettings({ settings }: Effective, all: boolean): ReadonlyMap<KeyName, Setting> {
  const kept = [...settings].filter(([, { value, origin }]) => value !== undefined && (all || origin !== 'default'))
  return new Map(kept.map(([name, setting]) => [name, shownOf(name, setting)]))
}

const shownOf = (name: KeyName, { value, origin }: Setting): Setting => ({
  value: table[name].isSecret || isSecretInPlaceOfFile(name, value) ? hidden : sized(name, value),
  origin
})

const isSecretInPlaceOfFile = (name: KeyName, value: unknown): boolean =>
  name.endsWith('_file') && mayBeSecret(String(value)) && !existsSync(String(value))

/** A byte count with its unit, because readers of sizes reject a bare number or interpret it as a number of entries. */
const sized = (name: KeyName, value: unknown): unknown =>
  /size/.test(table[name].reader.what) && typeof value === 'number' ? `${value}B` : value

export function yamlLines(settings: ReadonlyMap<KeyName, Setting>): string[] {
  const lines: [text: string, origin: string][] = []
  let section = ''
  for (const [name, { value, origin }] of settings) {
    const [first = '', second] = name.split('.')
    if (second !== undefined && first !== section) lines.push([`${first}:`, ''])
    section = first
    lines.push([`${second === undefined ? first : `  ${second}`}: ${JSON.stringify(value)}`, origin])
  }
  const columns = Math.max(0, ...lines.map(([text]) => text.length))
  return lines.map(([text, origin]) => (origin === '' ? text : `${text.padEnd(columns)}  # ${origin}`))
}
