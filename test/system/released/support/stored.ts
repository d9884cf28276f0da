// The archives of test/fixtures/members.mjs, and the replies that their releases have given.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { clusterScratch } from '../../../server/support/stalls.ts'
import { root } from '../../../support/varve.ts'
import { connectTo, type Reachable } from '../../redis/support/content.ts'
import { textOf } from './samples.mjs'

const fixtures = join(root, 'test', 'fixtures')
const ending = '.tar.xz'

export interface Exchange {
  readonly args: readonly string[]
  readonly reply: string
}

/** The names of the archives of one kind, without their ending. */
export const storedNames = (kind: 'cluster' | 'shards'): string[] =>
  readdirSync(fixtures)
    .filter((name) => name.startsWith(`${kind}-`) && name.endsWith(ending))
    .map((name) => name.slice(0, -ending.length))

/** Unpacks an archive into a temporary directory. The replies of shards are by the name of the shard. */
export function unpackStored<Replies = Exchange[]>(name: string): { directory: string; replies: Replies } {
  const directory = clusterScratch()
  execFileSync('tar', ['-xf', join(fixtures, name + ending), '-C', directory, '--no-same-owner'])
  return { directory, replies: JSON.parse(readFileSync(join(directory, 'replies.json'), 'utf8')) }
}

/** The cluster version that a member has stored. */
export const versionIn = (directory: string): number =>
  JSON.parse(readFileSync(join(directory, 'cluster.json'), 'utf8')).formatVersion

/** Sends the requests in their order on one connection, and returns them with the replies of this server. */
export async function repeatAt(server: Reachable, exchanges: readonly Exchange[]): Promise<Exchange[]> {
  await using wire = await connectTo(server)
  const repeat = async ({ args }: Exchange) => ({ args, reply: await wire.request(args).then(textOf, String) })
  return await Promise.all(exchanges.map(repeat))
}

/** The replies to requests whose arguments are separated by spaces. An error is returned as its text. */
export async function repliesAt(server: Reachable, ...lines: string[]): Promise<string[]> {
  const exchanges = lines.map((line) => ({ args: line.split(' '), reply: '' }))
  return (await repeatAt(server, exchanges)).map(({ reply }) => reply)
}
