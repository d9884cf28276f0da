// `varve config check <file>` and `varve config print`: check and print the configuration of a server without starting
// it.
import { Command } from 'commander'
import type { Effective } from '../base/config/load.ts'
import { peersFault } from '../start/mode.ts'
import { effectiveConfig, readConfigFile } from './local/server-config.ts'
import { exitCodes } from './terminal/exit.ts'
import { examples, print, printJson, say } from './terminal/output.ts'

interface CheckFlags {
  readonly json?: boolean
}

export const checkSubcommand = (): Command =>
  new Command('check')
    .description('check a configuration file; print every error and end with exit code 2 if it is not valid')
    .argument('<file>', 'YAML file')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples('varve config check server/server1.yaml', 'varve config check server/server1.yaml --json')
    )
    .action(async (file: string, { json }: CheckFlags) => {
      const { parseConfig } = await import('../base/config/load.ts')
      const result = parseConfig(readConfigFile(file), file)
      const faults = result.ok ? [] : result.faults
      const notes = result.ok
        ? [...result.notes, ...peersNotes(result), ...fileNotes(result), ...etcdNotes(result, file)]
        : []
      if (json) printJson({ ok: result.ok, file, faults, notes })
      else {
        for (const line of [...faults, ...notes]) say(line)
        if (result.ok) print(`${file} can be used`)
      }
      if (!result.ok) process.exitCode = exitCodes.usage
    })

/** Missing peers are not an error of the file, because the environment of the server can name them. */
function peersNotes(effective: Effective): string[] {
  const fault = peersFault(effective)
  return fault === undefined ? [] : [`Without VARVE_PEERS, varve serve refuses this file: ${fault}`]
}

/** The files may exist only on the machine of the server, or be readable only for its user. */
function fileNotes({ settings }: Effective): string[] {
  const names = [...settings]
    .filter(
      ([name, { value }]) => /[._](cert|key|ca|file)$/.test(name) && !/(encryption|access)_key$/.test(name) && value
    )
    .map(([name]) => name)
  return names.length === 0 ? [] : [`The files of these settings were not checked: ${names.join(', ')}.`]
}

/** The environment of the server can add what is missing here, too. */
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
      for (const note of loaded.notes) say(note)
      const settings = shownSettings(loaded, effective === true)
      if (json) printJson(Object.fromEntries(settings))
      else for (const line of yamlLines(settings)) print(line)
    })
