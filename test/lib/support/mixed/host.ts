// Host: the computer of a mixed run. Its disk is that of a Machine, so power cuts are exact and a seed repeats a run.
// The command line knows only real files, so its directories are copied there and back. It uses real threads and
// random ids, so the files, but not their content, may differ from run to run after a tool. The host has its own timers
// instead of those of vitest, because the hunt for mutants runs without vitest.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import native from '#native'
import { timers } from '../../../../lib/base/timers.ts'
import { Disk } from '../../../../lib/disk/fs.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { Machine, Waits } from '../machine.ts'

/** The files of a directory and of its folders, by their paths in it. */
export type Image = ReadonlyMap<string, Buffer>

interface Alarm {
  readonly dueMs: number
  readonly call: () => void
}

const idleTurnsMin = 3
/** Work that has not ended after this much virtual time never ends. */
const waitMsMax = 30_000

export class Host {
  readonly machine: Machine
  readonly disk: Disk
  /** The date. It moves only when a step moves it. */
  nowMs = 1_900_000_000_000
  readonly #real = { timers: { ...timers }, now: Date.now }
  readonly #alarms = new Set<Alarm>()
  readonly #scratch = temporaryDirectory()
  #clockMs = Math.ceil(timers.monotonicMs())
  #paths = 0

  /** Replaces the date and the timers of the engine until `end`. */
  constructor(seed: number) {
    this.machine = new Machine(seed, seed % 3 === 0 ? 0 : seed)
    const { fs, executor } = this.machine.environment()
    this.disk = new Disk(fs, executor)
    Date.now = () => this.nowMs
    this.#useVirtualTimers()
  }

  #useVirtualTimers(): void {
    Object.assign(timers, {
      // Each reading advances the clock, so that long work still yields to the event loop.
      monotonicMs: () => (this.#clockMs += 1 / 32),
      after: (ms: number, call: () => void) => {
        const alarm = { dueMs: this.#clockMs + ms, call }
        this.#alarms.add(alarm)
        return () => this.#alarms.delete(alarm)
      }
    })
  }

  /** Runs jobs, and timers when there are no jobs, until the condition holds. Returns false if it never does. */
  async until(holds: () => boolean): Promise<boolean> {
    for (let idle = 0, endMs = this.#clockMs + waitMsMax; !holds(); ) {
      if (await this.machine.advance()) idle = 0
      else if (++idle >= idleTurnsMin && !holds()) {
        const [next] = [...this.#alarms].sort((a, b) => a.dueMs - b.dueMs)
        if (next === undefined || next.dueMs > endMs) return false
        this.#alarms.delete(next)
        this.#clockMs = Math.max(this.#clockMs, next.dueMs)
        next.call()
        idle = 0
      }
    }
    return true
  }

  async run<Result>(work: Promise<Result>): Promise<Result> {
    let isOver = false
    const note = (): void => {
      isOver = true
    }
    work.then(note, note)
    if (!(await this.until(() => isOver))) throw new Waits('A call never ends.')
    return work
  }

  async advance(turns: number): Promise<void> {
    for (let turn = 0; turn < turns; turn++) await this.machine.advance()
  }

  /** Runs the background work of this much time. */
  sleep(ms: number): Promise<void> {
    return this.run(new Promise((resolve) => timers.after(ms, resolve)))
  }

  /** A path on the disk of the machine that does not exist. */
  newPath(): string {
    return `/d${++this.#paths}`
  }

  async imageOf(path: string): Promise<Image> {
    const image = new Map<string, Buffer>()
    const add = async (folder: string): Promise<void> => {
      for (const name of (await this.disk.list(`${path}/${folder}`.replace(/\/$/, ''))).sort()) {
        const file = `${path}/${folder}${name}`
        if ((await this.disk.stat(file)).isDirectory) await add(`${folder}${name}/`)
        else image.set(`${folder}${name}`, native.memoryDump(this.machine.fs, file))
      }
    }
    await this.run(add(''))
    return image
  }

  /** Creates a directory with these files, all of them synced, and returns its path. */
  async place(image: Image): Promise<string> {
    const path = this.newPath()
    const folders = new Set([path])
    for (const name of image.keys()) {
      for (const { index } of name.matchAll(/\//g)) folders.add(`${path}/${name.slice(0, index)}`)
    }
    const { executor, fs } = this.disk
    for (const folder of folders) native.makeDirectory(executor, fs, folder)
    for (const [name, bytes] of image) native.writeFile(executor, fs, `${path}/${name}`, bytes)
    for (const folder of folders) native.syncDirectory(executor, fs, folder)
    await this.run(this.disk.syncDirectory('/'))
    return path
  }

  /** A real path, with these files if there are any. */
  realPath(image: Image = new Map()): string {
    const path = join(this.#scratch.path, String(++this.#paths))
    for (const [name, bytes] of image) {
      mkdirSync(join(path, name, '..'), { recursive: true })
      writeFileSync(join(path, name), bytes)
    }
    return path
  }

  /** `place` for the files of a real directory. */
  takeBack(path: string): Promise<string> {
    const filesIn = (folder: string): [string, Buffer][] =>
      readdirSync(join(path, folder), { withFileTypes: true })
        .sort((a, b) => (a.name < b.name ? -1 : 1))
        .flatMap((one) =>
          one.isDirectory()
            ? filesIn(`${folder}${one.name}/`)
            : [[`${folder}${one.name}`, readFileSync(join(path, folder, one.name))]]
        )
    return this.place(new Map(filesIn('')))
  }

  /** Runs work on real files, with real threads and timers. REQUIRES: no database is open on the machine. */
  async really<Result>(work: () => Promise<Result>): Promise<Result> {
    Object.assign(timers, this.#real.timers)
    try {
      return await work()
    } finally {
      this.#useVirtualTimers()
    }
  }

  end(): void {
    Object.assign(timers, this.#real.timers)
    Date.now = this.#real.now
    native.release(this.disk.executor)
    this.machine.release()
    this.#scratch[Symbol.dispose]()
  }
}
