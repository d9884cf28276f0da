// Host: the computer of a mixed run. Its disk is that of a Machine, so power cuts are exact and a seed repeats a run.
// The command line knows only real files, so its directories are copied there and back. It uses real threads and
// random ids, so the files, but not their content, may differ from run to run after a tool.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import native from '#native'
import { sleep } from '../../../../lib/base/clock.ts'
import { Disk } from '../../../../lib/disk/fs.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { Machine, startEngineTime, Waits } from '../machine.ts'

/** The files of a directory and of its folders, by their paths in it. */
export type Image = ReadonlyMap<string, Buffer>

const idleTurnsMin = 3
/** Work that has not ended after this much virtual time never ends. */
const waitMsMax = 30_000

export class Host {
  readonly machine: Machine
  readonly disk: Disk
  /** The date. It moves only when a step moves it. */
  nowMs = 1_900_000_000_000
  readonly #realDate = Date.now
  readonly #scratch = temporaryDirectory()
  #time = startEngineTime()
  #paths = 0

  /** Replaces the date and the timers of the engine until `end`. */
  constructor(seed: number) {
    this.machine = new Machine(seed, seed % 3 === 0 ? 0 : seed)
    const { fs, executor } = this.machine.environment()
    this.disk = new Disk(fs, executor)
    Date.now = () => this.nowMs
  }

  /** Runs jobs, and timers when there are no jobs, until the condition holds. Returns false if it never does. */
  async until(holds: () => boolean): Promise<boolean> {
    for (let idle = 0, endMs = this.#time.nowMs + waitMsMax; !holds();) {
      if (await this.machine.advance()) idle = 0
      else if (++idle >= idleTurnsMin && !holds()) {
        if (!this.#time.passToNextTimer(endMs)) return false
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
    return this.run(sleep(this.#time, ms))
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
    this.#time.end()
    try {
      return await work()
    } finally {
      this.#time = startEngineTime()
    }
  }

  end(): void {
    this.#time.end()
    Date.now = this.#realDate
    native.release(this.disk.executor)
    this.machine.release()
    this.#scratch[Symbol.dispose]()
  }
}
