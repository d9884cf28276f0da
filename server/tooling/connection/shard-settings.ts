// Users and functions, of which each shard has its own copy.

import { type Exit, exit, exitCodes, isExit } from '../terminal/exit.ts'
import { print, printJson, say } from '../terminal/output.ts'
import { type ClientFlags, targetOf, withTarget } from './address.ts'
import { changeAtAnyMember } from './leader.ts'
import { bytesIn } from './replies.ts'
import { inEachShard, mapAt } from './shards.ts'
import type { Wire } from './wire.ts'

interface Outcome<Result> {
  /** Undefined for a server that is no shard. */
  readonly name?: string
  readonly result?: Result
  readonly error?: Exit
}

async function atEachShard<Result>(
  flags: ClientFlags,
  work: (wire: Wire) => Promise<Result>,
  survey?: (wire: Wire) => Promise<unknown>
): Promise<Outcome<Result>[]> {
  const target = await targetOf(flags)
  return withTarget<Outcome<Result>[]>(target, async (wire) => {
    const map = (await mapAt(wire))?.map
    if (map === undefined) return [{ result: await changeAtAnyMember(wire, target, work) }]
    if (survey !== undefined) await inEachShard(target, map, survey)
    return (await inEachShard(target, map, work)).map(([{ name }, outcome]) => {
      if (outcome.status === 'fulfilled') return { name, result: outcome.value }
      if (!isExit(outcome.reason)) throw outcome.reason
      return { name, error: outcome.reason }
    })
  })
}

/**
 * Makes a change at the server, or in each shard of its cluster, and reports the shards. `change` returns false if it has
 * found nothing to do. `fields` belong into the output of `--json`. With shards, `survey` runs before the first change in
 * each one that can be reached.
 */
export async function changeEverywhere(
  flags: ClientFlags,
  change: (wire: Wire) => Promise<unknown>,
  survey?: (wire: Wire) => Promise<unknown>
): Promise<{ isChanged: boolean; fields: object }> {
  const outcomes = await atEachShard(flags, async (wire) => (await change(wire)) !== false, survey)
  const shards = outcomes.flatMap(({ name, result, error }) =>
    name === undefined ? [] : { name, ok: error === undefined, changed: result, error: error?.message }
  )
  if (!flags.json)
    for (const { name, changed, error } of shards) print(`${name}: ${error ?? (changed ? 'done' : 'nothing to do')}`)
  const failed = outcomes.filter(({ error }) => error !== undefined)
  if (failed.length === 0)
    return { isChanged: outcomes.some(({ result }) => result), fields: shards.length === 0 ? {} : { shards } }
  if (flags.json) printJson({ ok: false, shards })
  const names = failed.map(({ name }) => name).join(', ')
  throw exit(
    failed[0]?.error?.exitCode ?? exitCodes.failed,
    `The change has failed in ${names}. Remove the cause, and run the same command again.`
  )
}

/** Prints the items of the server, or of all shards. An item that some shards lack names those that have it. */
export async function listEverywhere<Item extends { readonly name: string }>(
  flags: ClientFlags,
  list: (wire: Wire) => Promise<readonly Item[]>,
  lineOf: (item: Item) => string
): Promise<void> {
  const outcomes = await atEachShard(flags, list)
  const holders = new Map<string, { item: Item; names: string[] }>()
  for (const { name = '', result = [], error } of outcomes) {
    if (error !== undefined) {
      say(`${name}: ${error.message}`)
      process.exitCode = error.exitCode
    }
    for (const item of result)
      holders.set(lineOf(item), { item, names: [...(holders.get(lineOf(item))?.names ?? []), name] })
  }
  const answeredCount = outcomes.filter(({ error }) => error === undefined).length
  const items = [...holders.values()]
    .map(({ item, names }) => ({ ...item, onlyIn: names.length < answeredCount ? names : undefined }))
    .sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
  if (flags.json) printJson(items)
  else for (const item of items) print(`${lineOf(item)}${item.onlyIn ? `  (only in ${item.onlyIn.join(', ')})` : ''}`)
}

/** Replaces the functions and the users of the group whose leader is at `to`. It can be repeated. */
export async function copyUsersAndFunctions(from: Wire, to: Wire): Promise<void> {
  const functions = bytesIn(await from.call('FUNCTION', 'DUMP')) ?? ''
  const users = bytesIn(await from.call('VARVE.SHARDS', 'GETUSERS')) ?? ''
  await to.call('FUNCTION', 'RESTORE', functions, 'FLUSH')
  await to.call('VARVE.SHARDS', 'SETUSERS', users)
}
