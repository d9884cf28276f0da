// Refuses a URL wherever a command takes a path. The placeholder of an argument or option says whether it is one.
// An argument such as <file|url> also takes the URL of a server, and one such as <dest|bucket> that of a bucket.
import type { Command } from 'commander'
import { urlFault } from '../../../lib/internal/base.ts'
import { exit, exitCodes } from './exit.ts'

const placeholders = new Set(['dir', 'dest', 'target', 'others', 'file', 'config.yaml'])

export const isServerUrl = (text: string): boolean => /^(redis|valkey)s?:\//i.test(text)

export const isBucketUrl = (text: string): boolean => /^\s*(s3|file):\//i.test(text)

const bucketForms =
  'Name a directory, s3://bucket/prefix or file:///directory, not a URL of another kind. --endpoint names the server of S3.'

export function refuseUrls(command: Command): void {
  const given = [
    ...command.registeredArguments.map((argument, at) => {
      const [placeholder = '', ...alternatives] = argument.name().split('|')
      const value: unknown = command.processedArgs[at]
      const takesBucket = alternatives.includes('bucket')
      const isTaken =
        (alternatives.includes('url') && isServerUrl(String(value))) || (takesBucket && isBucketUrl(String(value)))
      return { name: `<${placeholder}>`, placeholder, takesBucket, value: isTaken ? undefined : value }
    }),
    ...command.options.map((option) => ({
      name: option.long,
      takesBucket: false,
      placeholder: /<(.*)>/.exec(option.flags)?.[1] ?? '',
      value: command.getOptionValue(option.attributeName()) as unknown
    }))
  ]
  for (const { name, takesBucket, value } of given.filter(({ placeholder }) => placeholders.has(placeholder))) {
    for (const path of [value].flat()) {
      const fault = typeof path === 'string' ? urlFault(path) : undefined
      if (fault !== undefined) throw exit(exitCodes.usage, `${name}: ${takesBucket ? bucketForms : fault}`)
    }
  }
}
