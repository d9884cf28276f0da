// Starts the built server with its own database in this process.
import { join } from 'node:path'
import { Users } from '../../../../server/core/auth/users.ts'
import { Backups } from '../../../../server/core/backup/backups.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { Server, type ServerOptions } from '../../../../server/start/server.ts'
import { temporaryDirectory } from '../../../support/directory.ts'

export interface LocalServer {
  readonly port: number
  readonly server: Server
  readonly store: DatabaseStore
  /** A temporary directory for files of the test. It also contains the data. */
  readonly directory: string
  [Symbol.asyncDispose](): Promise<void>
}

/** Starts a server. If a password is given, the admin user is `root`. */
export async function startServer(
  options: Partial<ServerOptions> & { readonly password?: string } = {}
): Promise<LocalServer> {
  const { password, ...others } = options
  const directory = temporaryDirectory()
  const store = await DatabaseStore.open(join(directory.path, 'served'))
  const users = await Users.open({ records: store.records })
  if (password !== undefined) await users.seed('root', Buffer.from(password))
  const source = { database: store.database, catchUp: async () => {} }
  const backups = await Backups.open({ source, dir: join(directory.path, 'served-backups'), keep: 2 })
  const server = await Server.listen({ store, port: 0, users, backups, ...others })
  return {
    port: server.address.port,
    server,
    store,
    directory: directory.path,
    async [Symbol.asyncDispose]() {
      await server.stop(0)
      await backups.close()
      await store.close()
      directory[Symbol.dispose]()
    }
  }
}
