// Mounts file systems of several kinds for a test and removes them afterwards. This requires root.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasCommand, isRoot } from '../../support/skip.ts'

/** The file systems that need a block device. */
export const diskKinds = ['ext4', 'xfs', 'btrfs'] as const
export type DiskKind = (typeof diskKinds)[number]

/** The minimum size of each file system, with some space for data. */
const megabytesLeast: Readonly<Record<DiskKind, number>> = { ext4: 64, xfs: 300, btrfs: 128 }

export function run(command: string, ...args: readonly string[]): void {
  const { status, stderr, error } = spawnSync(command, args, { encoding: 'utf8' })
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? stderr}`)
}

export function makeFileSystem(kind: DiskKind, device: string): void {
  run(`mkfs.${kind}`, '-q', kind === 'ext4' ? '-F' : '-f', device)
}

export const bytesOf = (kind: DiskKind, megabytes = 0): number => Math.max(megabytes, megabytesLeast[kind]) << 20

/** A shell script that waits until the test process ends, then unmounts and removes what it has left. */
const guard = `
  cat
  awk -v below="$1/" 'index($2, below) == 1 { print $2 }' /proc/mounts | tac | while read -r path; do umount -l "$path"; done
  rm -rf --one-file-system "$1"`

/** Mounts: a temporary directory with mount points. Disposing of it unmounts them in reverse order. */
export class Mounts {
  readonly path: string = mkdtempSync(join(tmpdir(), 'varve-mounts-'))
  readonly #mounted: string[] = []
  readonly #guard: ChildProcess

  constructor() {
    // The guard cleans up if the test process is killed.
    this.#guard = spawn('sh', ['-c', guard, 'sh', this.path], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
    this.#guard.unref()
  }

  /** Creates a directory. */
  directory(name: string): string {
    const path = join(this.path, name)
    mkdirSync(path, { recursive: true })
    return path
  }

  mount(name: string, ...args: readonly string[]): string {
    const path = this.directory(name)
    run('mount', ...args, path)
    this.#mounted.push(path)
    return path
  }

  /** Registers a mount that another program has made. */
  note(path: string): void {
    this.#mounted.push(path)
  }

  /** Creates a file system in a file, and returns the path of that file. */
  image(kind: DiskKind, megabytes?: number): string {
    const image = join(this.path, `${kind}.img`)
    writeFileSync(image, '')
    truncateSync(image, bytesOf(kind, megabytes))
    makeFileSystem(kind, image)
    return image
  }

  /** Creates a file system in a file and mounts it with a loop device. */
  disk(kind: DiskKind, megabytes?: number, options = 'loop'): string {
    return this.mount(kind, '-o', options, this.image(kind, megabytes))
  }

  /** Unmounts and removes a mount point. The removal also detaches the copies that other mount namespaces hold. */
  unmount(path: string): void {
    run('umount', path)
    rmdirSync(path)
    this.#mounted.splice(this.#mounted.indexOf(path), 1)
  }

  [Symbol.dispose](): void {
    for (const path of this.#mounted.reverse()) {
      if (spawnSync('umount', [path]).status !== 0) spawnSync('umount', ['-l', path])
    }
    rmSync(this.path, { recursive: true, force: true })
    this.#guard.stdin?.end()
  }
}

function canMount(): boolean {
  if (!isRoot || !diskKinds.every((kind) => hasCommand(`mkfs.${kind}`))) return false
  try {
    using mounts = new Mounts()
    for (const kind of diskKinds) mounts.disk(kind)
    return true
  } catch {
    return false
  }
}

/** Whether this machine can create and mount file systems, and what that requires. */
export const hasFileSystems: boolean = canMount()
export const fileSystemsNeed = 'needs root, loop mounts, and the tools of ext4, xfs and btrfs'
