// One run of the mixed model test: random steps of all kinds, and the checks between them.

import { openIn } from '../../../../lib/database/open.ts'
import { keyOption } from '../../../../lib/options/values.ts'
import { changeKeyIn, rewriteIn } from '../../../../lib/repair/rewrite.ts'
import { Archiving } from './archive.ts'
import { Copies } from './copies.ts'
import { evict } from './eviction.ts'
import { changeField, setFields } from './hashes.ts'
import { changeFunction, checkIndex, declare, dropIndex, transact } from './indexes.ts'
import type { Mirror } from './mirror.ts'
import { type Stored, spaceIn } from './model.ts'
import { check, Violation } from './promises.ts'
import { overlapReleases, shareProcesses } from './sharing.ts'
import { closeUnawaited, leaveUnawaited } from './unawaited.ts'
import { type Crash, historyBytes, World } from './world.ts'
import {
  burst,
  changeExpiry,
  clear,
  compressSpace,
  deleteLargeRange,
  dropSpace,
  load,
  migrate,
  ttlMsMax,
  write
} from './writes.ts'

type Work = (world: World) => Promise<unknown>
type Step = readonly [
  weight: number,
  name: string,
  run: (world: World, copies: Copies, archiving: Archiving) => Promise<unknown>
]

export interface Run {
  readonly seed: number
  readonly steps: number
  readonly isEncrypted?: boolean
  /** Receives how often each kind of step and each notable outcome has occurred. */
  readonly counts?: Map<string, number>
}

export interface Outcome {
  readonly violation?: { readonly promised: string; readonly sentence: string }
}

const storyLinesMax = 60
const KiB = 1024
/** A database without writes notices within this time that the date has jumped (lib/base/rest.ts). */
const dateReadingMsMax = 10_000

/** Work that a crash may interrupt. */
const works: readonly (readonly [weight: number, name: string, work: Work])[] = [
  [41, 'write', burst],
  [4, 'migrate', migrate],
  [8, 'leave each kind of write unawaited', leaveUnawaited],
  [3, 'touch or persist', changeExpiry],
  [6, 'set fields of a hash', setFields],
  [4, 'touch, persist or delete a field', changeField],
  [1, 'delete a large range', deleteLargeRange],
  [1, 'clear a space', clear],
  [3, 'drop a space', dropSpace],
  [10, 'declare an index by field', (world) => declare(world, 'field')],
  [10, 'declare an index by function', (world) => declare(world, 'function')],
  [2, 'drop an index', dropIndex],
  [2, 'flush', ({ db }) => db.flush()],
  [2, 'compact', ({ db }) => db.compact()]
]

const interrupted: typeof works = [
  ...works,
  [15, 'close', ({ db }) => db.close()],
  [5, 'checkpoint', ({ db, host }) => db.checkpoint(host.newPath())]
]

const steps: readonly Step[] = [
  ...works.map(([weight, name, work]): Step => [weight, name, (world) => world.host.run(work(world))]),
  [10, 'transaction', (world) => world.host.run(transact(world))],
  [2, 'evict', (world) => world.host.run(evict(world))],
  [2, 'load', load],
  [1, 'load without history', loadWithoutHistory],
  [2, 'compress a space', compressSpace],
  [9, 'let entries expire', passTime],
  [1, 'be idle', ({ host }) => host.sleep(7000)],
  [30, 'a mirror reads', visit],
  [8, 'a mirror follows or leaves', followOrLeave],
  [4, 'compare everything', checkAll],
  [1, 'read beside the writer', readBeside],
  [1, 'share between processes', shareProcesses],
  [1, 'overlap two releases', overlapReleases],
  [4, 'restart', restart],
  [2, 'close with unawaited writes', closeUnawaited],
  [1, 'start many times', startManyTimes],
  [3, 'kill', (world) => crash(world, 'kill')],
  [4, 'power cut', (world) => crash(world, 'power cut')],
  [1, 'continue with a checkpoint', (_, copies) => copies.useCheckpoint()],
  [1, 'let the last puts before a checkpoint expire', expireInCheckpoint],
  [2, 'copy the files', (_, copies) => copies.copyFiles()],
  ...(['backup', 'restore', 'checkpoint', 'repair'] as const).flatMap((verb): Step[] => [
    [1, verb, (_, copies) => copies[verb]('library')],
    [1, `${verb} with the command line`, (_, copies) => copies[verb]('command line')]
  ]),
  [2, 'flush the archive', (_, __, archiving) => archiving.flush()],
  [1, 'restore a time', (_, __, archiving) => archiving.restore('time')],
  [1, 'restore a sequence', (_, __, archiving) => archiving.restore('sequence')],
  [1, 'restore a lost disk', (_, __, archiving) => archiving.loseDisk()],
  [1, 'lose objects of the archive', (_, __, archiving) => archiving.loseObjects()],
  [1, 'the clock jumps ahead', (_, __, archiving) => archiving.jump('ahead')],
  [1, 'the clock jumps back', (_, __, archiving) => archiving.jump('back')],
  [1, 'reset the time after a wrong date', (_, __, archiving) => archiving.resetTime()],
  [1, 'compact with the command line', (_, copies) => copies.compact()],
  [1, 'import and export', (_, copies) => copies.importAndExport()],
  [1, 'mistake a directory', (_, copies) => copies.mistakeDirectory()]
]

export const stepNames: readonly string[] = steps.map(([, name]) => name)

const usesCommandLine = /command line|import and export|mistake a directory/

const encryptedSteps: readonly Step[] = [
  ...steps.filter(([, name]) => !usesCommandLine.test(name)),
  [2, 'change the key', (world) => useNewKey(world, 'changeKey')],
  [2, 'rewrite', (world) => useNewKey(world, 'rewrite')],
  [1, 'decrypt and encrypt', (world) => useNewKey(world, 'decrypt and encrypt')]
]

export const encryptedStepNames: readonly string[] = encryptedSteps.map(([, name]) => name)

const cardsOf = <Choice extends readonly [number, ...unknown[]]>(choices: readonly Choice[]): Choice[] =>
  choices.flatMap((choice) => new Array<Choice>(choice[0]).fill(choice))

/** The length of a round, in which each step occurs as often as its weight says. */
export const roundSteps: number = cardsOf(steps).length

function* roundsOf(world: World, steps: readonly Step[]): Generator<Step, never> {
  for (;;) {
    for (const cards = cardsOf(steps); cards.length > 0;) yield* cards.splice(world.below(cards.length), 1)
  }
}

async function passTime(world: World): Promise<void> {
  world.moveDate(world.below(5000))
  // Otherwise the next step meets entries whose expiry is not logged yet.
  if (world.below(2) === 0) await world.host.sleep(100)
}

async function visit(world: World): Promise<void> {
  const mirror = world.oneOf(world.mirrors)
  if (mirror.isFollowing || world.below(2) === 0) return checkMirror(world, mirror)
  world.tell(`${mirror.name} reads some changes after ${mirror.since}`)
  await world.host.run(mirror.visit(world.db, 1 + world.below(10)))
}

function followOrLeave(world: World): Promise<void> {
  const mirror = world.oneOf(world.mirrors)
  world.tell(`${mirror.name} ${mirror.isFollowing ? 'leaves' : `follows after ${mirror.since}`}`)
  return world.host.run(mirror.isFollowing ? mirror.leave() : mirror.follow(world.db))
}

async function checkMirror(world: World, mirror: Mirror): Promise<void> {
  const { host, logsAllExpiries } = world
  const difference = (): string | undefined => mirror.differenceFrom(world.state, logsAllExpiries)
  world.tell(`${mirror.name} catches up after ${mirror.since}`)
  const catchUp = async (afterMs: number): Promise<void> => {
    if (logsAllExpiries || mirror.isFollowing) await host.sleep(afterMs)
    if (!mirror.isFollowing) await host.run(mirror.visit(world.db, Number.POSITIVE_INFINITY))
  }
  // The expiries are logged soon, but not at once.
  await catchUp(200)
  const lacksOnlyExpiries = difference() !== undefined && mirror.differenceFrom(world.state, false) === undefined
  if (lacksOnlyExpiries && world.sequenceAtJump === world.db.stats().log.lastSequence) await catchUp(dateReadingMsMax)
  // This reports the error that has ended the feed, if there is one.
  if (mirror.isFollowing && difference() !== undefined) await host.run(mirror.leave())
  check('a mirror equals the database', difference() === undefined, `In ${mirror.name}, ${difference()}.`)
}

/** The checkpoint lacks the log of these puts, and the mirrors hold their entries before they expire. */
async function expireInCheckpoint(world: World, copies: Copies): Promise<void> {
  await world.host.run(burst(world))
  await copies.checkpoint('library')
  await copies.useCheckpoint()
  for (const mirror of world.mirrors) await checkMirror(world, mirror)
  world.moveDate(ttlMsMax)
  for (const mirror of world.mirrors) await checkMirror(world, mirror)
}

async function checkIndexes(world: World): Promise<void> {
  for (const name of world.state.keys()) {
    for (const index of world.indexesOf(name)) await world.host.run(checkIndex(world, world.db, name, index))
  }
}

async function checkAll(world: World): Promise<void> {
  await world.checkContent(world.db, 'The content')
  await checkIndexes(world)
}

async function readBeside(world: World): Promise<void> {
  const { host } = world
  await checkIndexes(world)
  const options = { readOnly: true, valueEncoding: 'json', ...keyOption(world.encryptionKey) } as const
  const reader = await host.run(openIn<string, unknown>(world.path, options, host.machine.environment))
  try {
    await world.checkContent(reader, 'The content of a reader')
    for (const name of world.state.keys()) {
      const byField = world.indexesOf(name).filter(({ source }) => typeof source !== 'function')
      for (const index of byField) await host.run(checkIndex(world, reader, name, index))
    }
  } finally {
    await host.run(reader.close())
  }
}

async function restart(world: World): Promise<void> {
  const { oneOf } = world
  const isCompacted = world.below(4) === 0
  if (isCompacted) await compactFully(world)
  await world.close()
  await checkFiles(world, isCompacted)
  const changes: Stored[] = [
    { compression: oneOf(['none', 'lz4', 'zstd'] as const) },
    { largeValueBytes: oneOf([0, 200, 4096]) },
    { tableBytes: oneOf([32, 1024]) * KiB }
  ]
  if (!world.logsAllExpiries && world.below(6) === 0) {
    await world.open({ historyBytes: 0 })
    await world.host.run(burst(world))
    await world.close()
    world.excuseAll('a start without history')
    return world.open({ historyBytes, logExpiries: world.below(2) === 0 })
  }
  await world.open(oneOf([{}, {}, ...changes]))
}

/** The feeds and the archive continue afterwards. */
async function useNewKey(world: World, way: 'changeKey' | 'rewrite' | 'decrypt and encrypt'): Promise<void> {
  const { host, path } = world
  const { environment } = host.machine
  await (world.below(2) === 0 ? world.close() : world.crash(world.oneOf(['kill', 'power cut'] as const)))
  const [encryptionKey, newEncryptionKey] = [world.encryptionKey as Buffer, world.newKey()]
  if (way === 'decrypt and encrypt') {
    await host.run(rewriteIn(path, { encryptionKey, newEncryptionKey: null }, environment))
    await host.run(rewriteIn(path, { newEncryptionKey }, environment))
  } else
    await host.run(
      (way === 'rewrite' ? rewriteIn : changeKeyIn)(path, { encryptionKey, newEncryptionKey }, environment)
    )
  world.encryptionKey = newEncryptionKey
  await world.open()
}

/** Only a database without history lets a load bypass the log. */
async function loadWithoutHistory(world: World): Promise<void> {
  if (world.logsAllExpiries) return
  await world.close()
  await world.open({ historyBytes: 0 })
  await load(world)
  await world.host.run(burst(world))
  await world.crash(world.oneOf(['kill', 'power cut'] as const))
  world.excuseAll('a start without history')
  await world.open({ historyBytes })
}

async function crash(world: World, kind: Crash): Promise<void> {
  await world.host.run(burst(world))
  const [, name, work] = world.oneOf(cardsOf(interrupted))
  const turns = world.oneOf([0, 1, 2, 4, 8, 16, 32]) + world.below(3)
  world.tell(`${name}, for ${turns} turns`)
  let failure: unknown
  work(world).catch((error) => {
    failure = error
  })
  await world.host.advance(turns)
  if (failure !== undefined) throw failure
  await world.crash(kind)
  await world.open()
}

interface Size {
  readonly logs: number
  readonly logBytes: number
  /** The zeros at the ends of the log files. */
  readonly unusedBytes: number
  readonly tables: number
  readonly tableBytes: number
}

async function sizeOf(world: World): Promise<Size> {
  const image = [...(await world.host.imageOf(world.path))].filter(([name]) => !name.includes('/'))
  const filesOf = (ending: string): Buffer[] => image.flatMap(([name, bytes]) => (name.endsWith(ending) ? [bytes] : []))
  const sum = (files: Buffer[], of = (file: Buffer) => file.length): number => files.reduce((n, one) => n + of(one), 0)
  const [logs, tables] = [filesOf('.wal'), filesOf('.sst')]
  const unusedBytes = sum(logs, (file) => file.length - 1 - file.findLastIndex((byte) => byte !== 0))
  return { logs: logs.length, logBytes: sum(logs), unusedBytes, tables: tables.length, tableBytes: sum(tables) }
}

async function compactFully(world: World): Promise<void> {
  // The builds and the orphan GC of indexes end first.
  await world.host.sleep(200)
  await world.host.run(world.db.compact())
}

/** REQUIRES: the database was closed. */
async function checkFiles(world: World, isCompacted: boolean): Promise<void> {
  const size = await sizeOf(world)
  const entries = [...world.state.keys()].flatMap((name) => [...spaceIn(world.state, name).entries.values()])
  const dataBytes = entries.reduce((sum, { text }) => sum + text.length, 0)
  // The log is the history, so only its number of files and its unused space have limits. A file has at least 4 KiB.
  const isLogTight = size.logs <= 3 + size.logBytes / (4 * KiB) && size.unusedBytes <= size.logBytes / 2 + 32 * KiB
  const areTablesFew = size.tables <= 16 + size.tableBytes / (16 * KiB)
  const isSmall = !isCompacted || size.tableBytes <= 16 * KiB + 2 * dataBytes + 500 * entries.length
  const sentence = `${entries.length} entries of ${dataBytes} bytes take ${JSON.stringify(size)}.`
  check('the files follow the data', isLogTight && areTablesFew && isSmall, sentence)
}

/** Each start writes one short entry. The log is kept as history, but it grows only by these writes. */
async function startManyTimes(world: World): Promise<void> {
  await world.close()
  const before = await sizeOf(world)
  for (let i = 0; i < 8; i++) {
    await world.open()
    await world.host.run(write(world, [{ type: 'del', space: '', key: `a${i}` }]))
    await (i < 7 && world.below(3) === 0 ? world.crash('kill') : world.close())
  }
  const after = await sizeOf(world)
  const holds = after.logs <= before.logs + 2 && after.logBytes <= before.logBytes + 32 * KiB
  const sentence = `Eight starts have changed ${JSON.stringify(before)} to ${JSON.stringify(after)}.`
  check('the files follow the data', holds && after.tables <= before.tables + 4, sentence)
  await world.open()
}

export async function runMixed({ seed, steps: stepCount, isEncrypted, counts = new Map() }: Run): Promise<Outcome> {
  const world = new World(seed, counts)
  if (isEncrypted) world.encryptionKey = world.newKey()
  const copies = new Copies(world)
  const archiving = new Archiving(world)
  try {
    await world.open({ historyBytes, logExpiries: world.logsAllExpiries })
    const rounds = roundsOf(world, isEncrypted ? encryptedSteps : steps)
    for (let i = 1; i <= stepCount; i++) {
      const [, name, run] = rounds.next().value
      world.story.push(`${i}. ${name}`)
      await run(world, copies, archiving)
      world.count(name)
    }
    world.story.push('The last checks')
    await checkAll(world)
    for (const mirror of world.mirrors) await checkMirror(world, mirror)
    await world.close()
    await checkFiles(world, false)
    await changeFunction(world)
    return {}
  } catch (error) {
    const isKnown = error instanceof Violation
    const story = world.story.slice(-storyLinesMax).join('\n')
    const sentence = `${isKnown ? error.message : (error as Error).stack}\nThe last steps of seed ${seed}:\n${story}`
    return { violation: { promised: isKnown ? error.promised : 'no call fails', sentence } }
  } finally {
    await world.end()
  }
}
