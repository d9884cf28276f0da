// `varve shards rejoin` and `varve shards detach`, which make the copy of a shard usable.
import { Command } from 'commander'
import { addClientFlags } from '../connection/address.ts'
import { detach, type RejoinFlags, rejoin } from '../copies/assign-slots.ts'
import type { JsonFlag } from '../local/copying.ts'
import { examples } from '../terminal/output.ts'

export const rejoinSubcommand = (): Command =>
  addClientFlags(new Command('rejoin'))
    .description('prepare the copy of a lost shard to take its place; the address is that of a running shard')
    .argument('<dir...>', 'restored backup or checkpoint of each lost shard')
    .option('--accept-loss', 'leave the slots empty that the shard got after the copy was made')
    .option('--empty <name...>', 'shards of which no copy is left; each is created in one of the last directories')
    .addHelpText(
      'after',
      examples('varve shards rejoin ./restored --host 10.0.1.10', 'varve shards rejoin ./new --empty c --accept-loss')
    )
    .action((dirs: string[], flags: RejoinFlags) => rejoin(dirs, flags))

export const detachSubcommand = (): Command =>
  new Command('detach')
    .description('turn the copy of a shard into a database without shards, with the keys of its slots')
    .argument('<dir>', 'restored backup or checkpoint of a shard')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve shards detach ./restored'))
    .action((dir: string, flags: JsonFlag) => detach(dir, flags))
