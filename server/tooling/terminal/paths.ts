// Refuses a URL wherever a command takes a path. The placeholder of an argument or option says whether it is one.
// An argument such as <file|url> also takes the URL of a server, and one such as <dest|bucket> that of a bucket.
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { urlFault } from '../../../lib/internal/base.ts'
import { exit, exitCodes } from './exit.ts'

const placeholders = new Set(['dir', 'dest', 'target', 'others', 'file', 'config.yaml'])

export const isServerUrl = (text: string): boolean => /^(redis|valkey)s?:\//i.test(text)

export const isBucketUrl = (text: string): boolean => /^\s*(s3|file):\//i.test(text)

const bucketForms =
  'Name a directory, s3://bucket/prefix or file:///directory, not a URL of another kind. --endpoint names the server of S3.'

/** A host with a port, or a host that is hardly a file name. The group leaves out a login. */
const addressForm = /^(?:[^/]*@)?((?:(?:\[[\da-f:.]+\]|[\w.-]*):\d{1,5}|localhost|\d+(?:\.\d+){3})(?:\/\d*)?)$/i

function refuseAddress(text: string): void {
  const address = addressForm.exec(text)?.[1]?.replace(/^:/, 'localhost:')
  if (address === undefined || existsSync(text)) return
  const advice = `Name a server by its URL: redis://${address}, or rediss://${address} with TLS.`
  throw exit(exitCodes.usage, `There is no such file or directory. ${advice}`)
}

export function refuseUrls(command: Command): void {
  const given = [
    ...command.registeredArguments.map((argument, at) => {
      const [placeholder = '', ...alternatives] = argument.name().split('|')
      const value: unknown = command.processedArgs[at]
      if (alternatives.includes('url')) refuseAddress(String(value))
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
