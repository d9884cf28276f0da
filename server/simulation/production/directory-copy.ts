// Copies the data directory of a node, and puts such a copy back, without virtual time passing.
import native from '#native'
import { isDatabaseFile } from '../../../lib/internal/member.ts'
import { Disk } from '../../../lib/internal/tools.ts'
import type { Host } from './host.ts'
import { directory } from './node.ts'

export type DirectoryCopy = ReadonlyMap<string, Buffer>

async function withFiles<Result>(host: Host, work: (paths: string[], disk: Disk) => Promise<Result>): Promise<Result> {
  // Otherwise the queued jobs of a running node could add or remove files after the directory has been listed.
  await host.finishJobs()
  const { executor, fs } = host.environment()
  const disk = new Disk(fs, executor)
  try {
    const names = (await host.drain(disk.list(directory))).filter(isDatabaseFile).sort()
    return await host.drain(
      work(
        names.map((name) => `${directory}/${name}`),
        disk
      )
    )
  } finally {
    native.release(executor)
  }
}

export const copyDirectory = (host: Host): Promise<DirectoryCopy> =>
  withFiles(host, async (paths) => new Map(paths.map((path) => [path, Buffer.from(native.memoryDump(host.fs, path))])))

export const restoreDirectory = (host: Host, copy: DirectoryCopy): Promise<void> =>
  withFiles(host, async (paths, disk) => {
    for (const path of paths) await disk.unlink(path)
    for (const [path, bytes] of copy) await disk.writeFile(path, bytes)
    await disk.syncDirectory(directory)
  })
