// Refuses a URL wherever a command takes a path. The placeholder of an argument or option says whether it is one.
// An argument such as <file|url> also takes the URL of a server.
import type { Command } from 'commander'
import { urlFault } from '../../../lib/base/urls.ts'
import { exit, exitCodes } from './exit.ts'
import { isServerUrl } from './server-url.ts'

const placeholders = new Set(['dir', 'dest', 'target', 'others', 'file', 'config.yaml'])

export function refuseUrls(command: Command): void {
  const given = [
    ...command.registeredArguments.map((argument, at) => {
      const [placeholder = '', alternative] = argument.name().split('|')
      const value: unknown = command.processedArgs[at]
      const isServer = alternative === 'url' && isServerUrl(String(value))
      return { name: `<${placeholder}>`, placeholder, value: isServer ? undefined : value }
    }),
    ...command.options.map((option) => ({
      name: option.long,
      placeholder: /<(.*)>/.exec(option.flags)?.[1] ?? '',
      value: command.getOptionValue(option.attributeName()) as unknown
    }))
  ]
  for (const { name, value } of given.filter(({ placeholder }) => placeholders.has(placeholder))) {
    for (const path of [value].flat()) {
      const fault = typeof path === 'string' ? urlFault(path) : undefined
      if (fault !== undefined) throw exit(exitCodes.usage, `${name}: ${fault}`)
    }
  }
}
