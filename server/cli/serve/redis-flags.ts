// The flags of redis-server that `varve serve` accepts. `--help` shows only varve's own.
import { type Command, Option } from 'commander'
import { table } from '../../base/config/keys.ts'
import type { FlagValues } from '../../base/config/load.ts'
import { speltValue } from '../../base/config/readers.ts'
import { redisParameters } from '../../base/config/redis-parameters.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'

/** As in Redis, the value of some flags can consist of several arguments. */
export function addRedisFlags(command: Command): Command {
  for (const [name, { key, fixed }] of redisParameters) {
    const value = ['bind', 'save', 'client-output-buffer-limit'].includes(name) ? '<values...>' : '<value>'
    if ((key ?? fixed) !== undefined) command.addOption(new Option(`--${name} ${value}`).hideHelp())
  }
  return command
}

/** Adds the keys that the flags of redis-server set to those of varve's own flags. */
export function withRedisFlags(command: Command, own: FlagValues): FlagValues {
  const flags: Record<string, unknown> = { ...own }
  for (const option of command.options.filter(({ hidden }) => hidden)) {
    const given: string | string[] | undefined = command.getOptionValue(option.attributeName())
    const parameter = redisParameters.get(option.name())
    if (given === undefined || parameter === undefined) continue
    const { key, fixed, advice, convert = String } = parameter
    const text = [given].flat().join(' ')
    if (text.toLowerCase() === fixed) continue
    const converted = convert(text)
    const refusal = exit(exitCodes.usage, `varve does not take this value of ${option.long}. ${advice}`)
    if (key === undefined || converted === undefined) throw refusal
    if (flags[key] !== undefined)
      throw exit(exitCodes.usage, `${option.long} and another flag both set ${key}: leave one out.`)
    flags[key] = table[key].reader.read(converted) ?? table[key].reader.read(speltValue(converted))
    if (flags[key] === undefined) throw refusal
  }
  return flags as FlagValues
}
