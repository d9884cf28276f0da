// Starts a following import from the flags of `varve import`. A directory is written through a server in this process.
import type { Socket } from 'node:net'
import { MemorySocket } from '../../../../base/net/memory-socket.ts'
import { type ClientFlags, targetOf } from '../../../../cli/connection/address.ts'
import { type Target, Wire } from '../../../../cli/connection/wire.ts'
import { withDirectory } from '../../../../cli/local/directory.ts'
import { exit, exitCodes } from '../../../../cli/terminal/exit.ts'
import { refuseShard } from '../../../../cluster/shards/copies/directory.ts'
import { DatabaseStore } from '../../../../core/store/stand-alone.ts'
import { Server } from '../../../../start/server.ts'
import { downloadDirectory } from '../download.ts'
import { type SourceFlags, sourceOf } from '../live/source.ts'
import { Display } from './display.ts'
import { type FollowFlags, FollowingImport } from './import.ts'
import { Masters } from './masters.ts'

type Flags = FollowFlags & ClientFlags & SourceFlags & { readonly dir?: string }

export async function follow(url: string, flags: Flags): Promise<void> {
  const source = await sourceOf(url, flags)
  if (source.database !== undefined)
    throw exit(exitCodes.usage, `--follow imports all databases: leave /${source.database} out of the URL.`)
  const run = async (server: Target, connect: (target: Target) => Promise<Wire>): Promise<void> => {
    const [{ path: directory, remove }, display] = [downloadDirectory(), new Display(flags.json === true)]
    try {
      await new FollowingImport(server, flags, { masters: new Masters(source), display, directory, connect }).run()
    } finally {
      display.endLine()
      remove()
    }
  }
  const { dir } = flags
  if (dir === undefined) return run(await targetOf(flags), Wire.connect)
  await withDirectory(dir, false, async (db) => {
    await refuseShard(db)
    if (db.stats().shared !== undefined)
      throw exit(exitCodes.failed, `--follow needs ${dir} for itself. End the processes that share it.`)
  })
  await using store = await DatabaseStore.open(dir)
  const server = Server.withoutListener({ store })
  try {
    await run({ host: '', port: 0, socket: dir }, async () => {
      const pair = MemorySocket.pair()
      server.accept(pair.server, 'memory')
      return new Wire(pair.client as unknown as Socket)
    })
  } finally {
    await server.stop()
  }
}
