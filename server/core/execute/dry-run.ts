// When a request needs the disk, its job loads ahead (store/load-ahead.ts) for all requests that are known: its own, those
// of its transaction, and those that follow on its connection. First come the keys that they name. Only a command itself
// knows which parts of a collection it needs, and only a script which further keys. So such a request then gets a *dry run*:
// it runs on a workspace that is discarded, and no observer sees it.

import type { Source } from '../../../lib/internal/base.ts'
import { Workspace } from '../../../lib/internal/workspace.ts'
import { type Arguments, type CommandRequest, keysOf } from '../../base/protocol/description.ts'
import type { AdmittedRequest } from '../commands/base/command.ts'
import { isSteps, type Steps } from '../commands/base/keyspace.ts'
import { varveOnce } from '../commands/sessions/session.ts'
import {
  firstPageOf,
  keysAheadMax,
  largeHeadOf,
  loadEntriesIn,
  type Probe,
  pagesOf,
  probeAll
} from '../store/load-ahead.ts'
import { needsDisk } from '../store/signals.ts'
import { databaseIndexes, type Key } from '../store/store.ts'
import { admit } from './admit.ts'
import { DatabaseView, execute } from './database-view.ts'
import { Execution, type Runner } from './execution.ts'
import { unwrapOnce } from './once.ts'

/** One load concerns at most this many keys, and this many requests behind those of its job. */
const keysMax = 16_384
const upcomingMax = 256
/** The work of beginning a dry run. */
const dryRunUnits = 10

/** The arguments of the requests that have had their dry run. A second one would get no further. */
const afterDryRun = new WeakSet<Arguments>()

interface Known {
  readonly request: AdmittedRequest
  readonly database: number
  readonly keys: readonly Key[]
}

/** Undefined if the job knows of no more than the read that it has missed. Never rejects. */
export function loadAhead(job: Runner): Promise<void> | undefined {
  const known = knownOf(job)
  const isSingle = known.length <= 1 && (known[0]?.keys.length ?? 0) <= 1
  return isSingle ? undefined : load(job, known)
}

async function load(job: Runner, known: readonly Known[]): Promise<void> {
  // The caller may be within a decision, where no other source can be opened.
  await undefined
  const { reads } = job.caller.server.store
  const keys = new Map<number, Key[]>()
  for (const one of known) {
    const all = keys.get(one.database) ?? []
    keys.set(one.database, all)
    for (const key of one.keys) all.push(key)
  }
  await Promise.all([...keys].map(([database, all]) => loadEntriesIn(reads, database, all)))
  const probes: Probe[] = []
  for (const one of known) {
    const { command, args } = one.request
    if (command.group === 'string' || afterDryRun.has(args)) continue
    if (one.keys.length > 1) for (const key of one.keys) probes.push(firstPageOf(one.database, key))
    // The next attempt of a single request does the same as a dry run.
    if (known.length === 1) continue
    afterDryRun.add(args)
    probes.push(dryRunOf(job, one))
  }
  await probeAll(reads, probes)
}

/** For a script that keeps missing: loads the collections that it declares, as far as they are short. Never rejects. */
export async function loadDeclared({ caller, database, first }: Runner): Promise<void> {
  const keys = isScript(first) ? keysOf(first.command, first.args) : []
  if (keys.length <= 1) return
  // The caller may be within a decision.
  await undefined
  const probes = keys.slice(0, keysAheadMax).map((key) => pagesOf(database, key))
  await probeAll(caller.server.store.reads, probes)
}

function knownOf(job: Runner): Known[] {
  const { caller, requests } = job
  const known: Known[] = []
  const hasIndexes = caller.server.store.indexes.mayExist
  let { database } = job
  let keysLeft = keysMax
  const add = (request: AdmittedRequest): void => {
    const { command, args, reply, transaction } = request
    if (reply !== undefined) return
    if (transaction !== undefined) for (const inner of transaction.requests) keysLeft > 0 && add(inner)
    else if (command.name === 'SELECT') database = databaseIndexes[Number(args[0])] ?? database
    else if (command.run !== undefined && (hasIndexes || !command.isBlind || args.length > 2)) {
      const keys = keysOf(command, args).slice(0, keysLeft)
      if (keys.length === 0 && !isScript(request)) return
      keysLeft -= Math.max(1, keys.length)
      known.push({ request, database, keys })
    }
  }
  for (const request of requests) if (keysLeft > 0) add(request)
  for (const sent of caller.link.upcoming?.(upcomingMax) ?? []) if (keysLeft > 0) add(admitAhead(sent, job))
  return known
}

/** The request is admitted again when its turn comes. */
function admitAhead(sent: CommandRequest, { caller }: Runner): AdmittedRequest {
  const request = admit(sent, caller, 'resp')
  return request.command.name === varveOnce.name && request.reply === undefined ? unwrapOnce(request, caller) : request
}

const isScript = ({ command }: AdmittedRequest): boolean => command.flags.includes('script')

function dryRunOf(job: Runner, { request, database, keys }: Known): Probe {
  return (source, counter) => {
    if (!isScript(request) && keys.length <= keysAheadMax) {
      counter.units += keys.length
      if (keys.every((key) => largeHeadOf(source, database, key) === undefined)) return
    }
    const execution = dryRunOn(source, { ...standInFor(job), database, first: request, draws: [] }, 'short')
    try {
      execution.beginJob(execution.runner, true)
      execution.finish(dryRun(execution))
      execution.open.saveAll()
    } finally {
      execution.workspace.failed(needsDisk)
      counter.units += dryRunUnits + execution.totalUnits
    }
  }
}

/** Like the job, but it neither waits for an element nor sends a reply. */
export const standInFor = ({ caller, database, first, draws, runScript, runImported }: Runner): Runner => ({
  caller,
  database,
  requests: [],
  first,
  bytes: 0,
  isShareable: false,
  isReplySent: false,
  isWriteRefused: true,
  draws,
  waiting: undefined,
  runScript,
  runImported
})

export function dryRunOn(source: Source, runner: Runner, mode: 'short' | 'dry-run'): Execution {
  const execution = new Execution(runner, new Workspace(source), mode)
  execution.isDryRun = true
  execution.observers = { ...execution.observers, executing: [], putting: [], notified: [] }
  execution.beginRequest(undefined, true)
  return execution
}

export function* dryRun(execution: Execution, request: AdmittedRequest = execution.runner.first): Steps<void> {
  const { caller, database } = execution.runner
  const outcome = request.reply ?? execute(new DatabaseView(execution, caller, database, undefined), request)
  if (isSteps(outcome)) yield* outcome
}
