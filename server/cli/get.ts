// `varve get <key>`: prints the value of a key.
import { Command } from 'commander'
import { nounOf } from '../base/protocol/type-names.ts'
import { addClientFlags, type ClientFlags } from '../tooling/connection/address.ts'
import { bytesIn } from '../tooling/connection/replies.ts'
import { type Caller, withOwner } from '../tooling/connection/shard-routing.ts'
import { isReplyError } from '../tooling/connection/wire.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'
import { examples, print, printJson } from '../tooling/terminal/output.ts'

export const getCommand = (): Command =>
  addClientFlags(new Command('get'))
    .description('print the value of a key; exit code 1 if the key does not exist')
    .argument('<key>')
    .addHelpText('after', examples('varve get hello', 'varve get hello --json', 'varve get hello || echo none'))
    .action((key: string, flags: ClientFlags) =>
      withOwner(flags, async (client) => {
        const value = bytesIn(await client.call('GET', key).catch((error: unknown) => explain(error, client, key)))
        if (flags.json) printJson(value === undefined ? { key, found: false } : { key, found: true, value: `${value}` })
        else if (value !== undefined) print(value)
        if (value !== undefined) return
        if (!flags.json) throw exit(exitCodes.failed, `There is no key ${key}.`)
        process.exitCode = exitCodes.failed
      })
    )

const readers: Readonly<Record<string, string>> = {
  hash: 'HGETALL',
  list: 'LRANGE',
  set: 'SMEMBERS',
  zset: 'ZRANGE',
  stream: 'XRANGE'
}

async function explain(error: unknown, caller: Caller, key: string): Promise<never> {
  if (!isReplyError(error) || error.word !== 'WRONGTYPE') throw error
  const type = String(await caller.call('TYPE', key).catch(() => ''))
  if (readers[type] === undefined) throw error
  const advice = `Read it with ${readers[type]} in "varve shell", or with "varve export - --prefix".`
  throw exit(exitCodes.failed, `The key ${key} holds a ${nounOf(type)}, not a string. ${advice}`)
}
