// `varve config check <file>` and `varve config print`: check and print the configuration of a server without starting
// it.

import { accessSync, constants } from 'node:fs'
import { Command } from 'commander'
import type { KeyName } from '../base/config/keys.ts'
import type { Effective } from '../base/config/load.ts'
import { isEncryptionKey, secretFileFault } from '../base/config/secret-files.ts'
import { certificateFindings } from '../start/certificates.ts'
import { faultsOf, type Rule, validate } from '../start/validation.ts'
import { effectiveConfig, loadServerConfig } from '../tooling/local/server-config.ts'
import { exitCodes } from '../tooling/terminal/exit.ts'
import { examples, print, printJson, say } from '../tooling/terminal/output.ts'
import { tryStart } from './config-trial.ts'

interface CheckFlags {
  readonly strict?: boolean
  readonly json?: boolean
}

export const checkSubcommand = (): Command =>
  new Command('check')
    .description(
      'check a configuration file with the environment, as serve does; print every error and end with exit code 2 if it is not valid'
    )
    .argument('<file>', 'YAML file')
    .option('--strict', 'also fail if this machine or user lacks one of its files, directories or addresses')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve config check server/server1.yaml',
        'varve config check server/server1.yaml --strict',
        'varve config check server/server1.yaml --json'
      )
    )
    .action(async (file: string, { strict, json }: CheckFlags) => {
      const { faults, notes } = await check(file, strict === true)
      const ok = faults.length === 0
      if (json) printJson({ ok, file, faults, notes })
      else {
        for (const line of [...faults, ...notes]) say(line)
        if (ok) print(`${file} can be used`)
      }
      if (!ok) process.exitCode = exitCodes.usage
    })

/** A file is often checked on another machine, or by another user. So what is lacking here is an error only if `isStrict`. */
async function check(file: string, isStrict: boolean): Promise<Record<'faults' | 'notes', readonly string[]>> {
  let unreadable: string[] = []
  const loaded = await loadServerConfig(file, {
    opensSecrets: (settings) => {
      if (!isStrict) unreadable = faultsOf(fileRules(settings), { settings })
      return unreadable.length === 0
    }
  })
  const readsFiles = unreadable.length === 0
  if (!loaded.ok) return { faults: [...unreadable, ...loaded.faults], notes: [] }
  const rules = validate(loaded, { readsFiles })
  const trial = await tryStart(loaded, readsFiles)
  const tls = readsFiles && rules.faults.length === 0 ? await certificateFindings(loaded) : { faults: [], warnings: [] }
  const faults = [...rules.faults, ...tls.faults, ...trial.faults, ...(isStrict ? trial.lacks : [])]
  if (faults.length > 0) return { faults, notes: [] }
  return {
    faults,
    notes: [
      ...[...unreadable, ...trial.lacks].map((lack) => `On this machine, varve serve refuses this: ${lack}`),
      ...loaded.notes,
      ...loaded.misnamed.map(({ warning }) => warning),
      ...rules.warnings,
      ...tls.warnings,
      ...trial.warnings,
      ...fileNotes(loaded, readsFiles),
      ...etcdNotes(loaded, file)
    ]
  }
}

/** The settings that name files, with their paths. */
const filesIn = (settings: Effective['settings']): [KeyName, string][] =>
  [...settings].flatMap(([name, { value }]) =>
    /^(tls\.|shards\.etcd_)(cert|key|ca)$|_file$/.test(name) && typeof value === 'string' ? [[name, value]] : []
  )

/** A server starts without the certificates for etcd, and reads them when it connects. */
const isReadAtStart = (name: KeyName): boolean => !name.startsWith('shards.etcd_') || name.endsWith('_file')

function fileRules(settings: Effective['settings']): Rule[] {
  return filesIn(settings).flatMap(([name, value]): Rule[] => {
    if (!isReadAtStart(name)) return []
    try {
      accessSync(value, constants.R_OK)
      return []
    } catch (error) {
      const what = isEncryptionKey(name.replace(/_file$/, '')) ? 'key' : 'secret'
      return [[name, `${name} cannot be read: ${secretFileFault(value, error, what)}.`]]
    }
  })
}

function fileNotes({ settings }: Effective, readsFiles: boolean): string[] {
  const names = filesIn(settings).flatMap(([name]) => (readsFiles && isReadAtStart(name) ? [] : name))
  return names.length === 0 ? [] : [`The files of these settings were not checked: ${names.join(', ')}.`]
}

function etcdNotes({ config }: Effective, file: string): string[] {
  const { endpoints, user, ca, cert } = config.shards.etcd
  if (endpoints.length === 0)
    return (user ?? ca ?? cert) === undefined
      ? []
      : ['Without shards.etcd_endpoints, the other settings for etcd have no effect.']
  const peerUrl = endpoints.find((url) => url.endsWith(':2380'))
  return [
    config.peers.length === 0 &&
      'Without peers, this server cannot become a shard. A shard of one member lists only itself there.',
    peerUrl !== undefined && `${peerUrl} has the usual port between the members of etcd. That for clients is 2379.`,
    user !== undefined &&
      endpoints.some((url) => url.startsWith('http:')) &&
      'With http://, the password for etcd is sent in plain text.',
    `etcd was not contacted. "varve doctor -f ${file}" tries it.`
  ].filter((note) => note !== false)
}

interface PrintFlags {
  readonly file?: string
  readonly effective?: boolean
  readonly json?: boolean
}

export const printSubcommand = (): Command =>
  new Command('print')
    .description(
      'print the settings from file and environment, and where each comes from, as valid YAML without secrets'
    )
    .option('-f, --file <config.yaml>', 'configuration file')
    .option('--effective', 'print every key, including those with default values')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve config print -f server/server1.yaml',
        'varve config print --effective',
        'VARVE_SERVER_PORT=9001 varve config print --effective --json'
      )
    )
    .action(async ({ file, effective, json }: PrintFlags) => {
      const { shownSettings, yamlLines } = await import('../base/config/print.ts')
      const loaded = await effectiveConfig(file, { opensSecrets: false })
      for (const note of [...loaded.notes, ...loaded.misnamed.map(({ warning }) => warning)]) say(note)
      const settings = shownSettings(loaded, effective === true)
      if (json) printJson(Object.fromEntries(settings))
      else for (const line of yamlLines(settings)) print(line)
    })
