// `varve config check <file>` and `varve config print`: check and print the configuration of a server without starting
// it.
import { Command } from 'commander'
import type { Effective } from '../base/config/load.ts'
import { validate } from '../start/validation.ts'
import { tryStart } from './config-trial.ts'
import { effectiveConfig, loadServerConfig } from './local/server-config.ts'
import { exitCodes } from './terminal/exit.ts'
import { examples, print, printJson, say } from './terminal/output.ts'

interface CheckFlags {
  readonly files: boolean
  readonly json?: boolean
}

export const checkSubcommand = (): Command =>
  new Command('check')
    .description(
      'check a configuration file with the environment, as serve does; print every error and end with exit code 2 if it is not valid'
    )
    .argument('<file>', 'YAML file')
    .option('--no-files', 'do not look for its files, directories and addresses, as for another machine or user')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve config check server/server1.yaml',
        'varve config check server/server1.yaml --no-files',
        'varve config check server/server1.yaml --json'
      )
    )
    .action(async (file: string, { files, json }: CheckFlags) => {
      const { faults, notes } = await check(file, files)
      const ok = faults.length === 0
      if (json) printJson({ ok, file, faults, notes })
      else {
        for (const line of [...faults, ...notes]) say(line)
        if (ok) print(`${file} can be used`)
      }
      if (!ok) process.exitCode = exitCodes.usage
    })

async function check(file: string, readsFiles: boolean): Promise<Record<'faults' | 'notes', readonly string[]>> {
  const loaded = await loadServerConfig(file, { opensSecrets: readsFiles })
  if (!loaded.ok) return { faults: loaded.faults, notes: [] }
  const findings = [validate(loaded, { readsFiles }), await tryStart(loaded, readsFiles)]
  const faults = findings.flatMap((found) => found.faults)
  if (faults.length > 0) return { faults, notes: [] }
  const warnings = findings.flatMap((found) => found.warnings)
  return {
    faults,
    notes: [
      ...loaded.notes,
      ...loaded.keyWarnings,
      ...warnings,
      ...fileNotes(loaded, readsFiles),
      ...etcdNotes(loaded, file)
    ]
  }
}

/** A server starts without the certificates for etcd, and reads them when it connects. */
function fileNotes({ settings }: Effective, readsFiles: boolean): string[] {
  const unread = readsFiles ? /^shards\.etcd_(cert|key|ca)$/ : /^(tls\.|shards\.etcd_)(cert|key|ca)$|_file$/
  const names = [...settings].filter(([name, { value }]) => unread.test(name) && value).map(([name]) => name)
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
      for (const note of [...loaded.notes, ...loaded.keyWarnings]) say(note)
      const settings = shownSettings(loaded, effective === true)
      if (json) printJson(Object.fromEntries(settings))
      else for (const line of yamlLines(settings)) print(line)
    })
