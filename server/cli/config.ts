// `varve config set|show`: saves and prints the address and the user with which the other commands connect to a server.
// `config check|print` (config-check.ts) concern the configuration of a server.
import { Command, InvalidArgumentError } from 'commander'
import { nearest, withoutSecrets } from '../../lib/internal/base.ts'
import { redisParameters } from '../base/config/redis-parameters.ts'
import { addressOf, parsePort } from '../tooling/connection/address.ts'
import {
  readSettings,
  type Settings,
  settingNames,
  settingsPath,
  writeSetting
} from '../tooling/connection/settings.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'
import { checkSubcommand, printSubcommand } from './config-check.ts'

export const configCommand = (): Command =>
  new Command('config')
    .description('save which server the other commands connect to; check and print the configuration of a server')
    .addHelpText(
      'after',
      examples(
        'varve config set host 10.0.1.10',
        'varve config show',
        'varve config check server/server1.yaml',
        'varve config print --effective -f server/server1.yaml'
      )
    )
    .addCommand(setSubcommand())
    .addCommand(showSubcommand())
    .addCommand(checkSubcommand())
    .addCommand(printSubcommand())

const setSubcommand = (): Command =>
  new Command('set')
    .description('save a setting for all later commands')
    .argument('<name>', settingNames.join(', '))
    .argument('<value>')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve config set host 10.0.1.10', 'varve config set port 9001'))
    .action((name: string, value: string, flags: { json?: boolean }) => {
      const path = writeSetting(parseSetting(name, value))
      if (flags.json) printJson({ ok: true, name, path })
      else print(`${name} is ${value} from now on (kept in ${path})`)
    })

const showSubcommand = (): Command =>
  new Command('show')
    .description('print the saved settings and their file')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve config show', 'varve config show --json'))
    .action((flags: { json?: boolean }) => {
      const path = settingsPath()
      const kept = readSettings()
      const { host, port } = addressOf({})
      if (flags.json) {
        printJson({ path: path ?? null, host, port, user: kept.user, kept: Object.keys(kept) })
        return
      }
      print(`host: ${host}${kept.host === undefined ? ' (default)' : ''}`)
      print(`port: ${port}${kept.port === undefined ? ' (default)' : ''}`)
      if (kept.user !== undefined) print(`user: ${kept.user}`)
      print(`file: ${path ?? 'none, because this account has no home directory'}`)
    })

function parseSetting(name: string, value: string): Settings {
  switch (name) {
    case 'host':
      if (!/^[\w.:-]+$/.test(value))
        throw exit(exitCodes.usage, `"${withoutSecrets(value)}" is not a host name or an address.`)
      return { host: value }
    case 'port':
      return { port: portOf(value) }
    case 'user':
      return { user: value }
    default: {
      const advice = redisParameters.get(name.toLowerCase())?.advice
      if (advice !== undefined)
        throw exit(
          exitCodes.usage,
          `${name} concerns a server, and this command saves only how to reach one. ${advice}`
        )
      const meant = nearest(name, settingNames)
      const hint = meant === undefined ? `There are ${settingNames.join(', ')}.` : `Did you mean ${meant}?`
      throw exit(exitCodes.usage, `There is no setting "${withoutSecrets(name)}". ${hint}`)
    }
  }
}

function portOf(value: string): number {
  try {
    return parsePort(value)
  } catch (error) {
    if (error instanceof InvalidArgumentError) throw exit(exitCodes.usage, error.message)
    throw error
  }
}
