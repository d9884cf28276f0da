// PowerDisk: a file system on a loop mount whose power can be cut with the tool power-cut.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isRoot } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'

// The tool is in a directory beside the project; a worktree is one level deeper.
const tool = ['../shared/tools/power-cut', '../../shared/tools/power-cut']
  .map((path) => join(root, path))
  .find((path) => existsSync(path))

function call(verb: string, ...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(tool as string, [verb, ...args], { encoding: 'utf8' })
  if (status !== 0) throw new Error(`power-cut ${verb}: ${error?.message ?? stderr}`)
}

export class PowerDisk {
  readonly #mount: string

  constructor(megabytes = 128) {
    this.#mount = join(mkdtempSync(join(tmpdir(), 'varve-power-')), 'disk')
    try {
      call('create', this.#mount, String(megabytes))
    } catch (error) {
      rmSync(join(this.#mount, '..'), { recursive: true, force: true })
      throw error
    }
  }

  /** A directory for a database. The root of the disk contains lost+found. */
  get directory(): string {
    return join(this.#mount, 'data')
  }

  /** Cuts the power: unsynced data is lost, and writes fail. */
  cut(): void {
    call('cut', this.#mount)
  }

  /** Restores the power. No file may be open. */
  restore(): void {
    // The mount namespace of a process of another test may hold the dead file system, which is then mounted again.
    for (let triesLeft = 2_400; ; triesLeft--) {
      call('restore', this.#mount)
      try {
        rmdirSync(mkdtempSync(join(this.#mount, 'probe-')))
        return
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException
        if (code === 'ENOSPC') return
        if (triesLeft === 0 || (code !== 'EIO' && code !== 'EROFS')) throw error
      }
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250)
    }
  }

  [Symbol.dispose](): void {
    call('destroy', this.#mount)
    rmdirSync(join(this.#mount, '..'))
  }
}

function canMount(): boolean {
  if (!isRoot || tool === undefined) return false
  try {
    new PowerDisk()[Symbol.dispose]()
    return true
  } catch {
    return false
  }
}

/** Whether this machine can cut the power of a disk, and what that requires. */
export const hasPowerSwitch: boolean = canMount()
export const powerSwitchNeeds = 'needs root, loop mounts and the tool power-cut beside the project'
