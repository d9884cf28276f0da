// Starts the HTTP port of a server in this process, as `varve serve` does.

import { defaultConfig, type ServerConfig } from '../../../../../server/base/config/config.ts'
import { logTo } from '../../../../../server/core/logging/log.ts'
import type { AdminServer } from '../../../../../server/http/admin-server.ts'
import { listenHttp, openConsole } from '../../../../../server/start/listen.ts'
import type { ServedStore } from '../../../../../server/start/store.ts'
import type { LocalServer } from '../../../cli/support/local-server.ts'

/** `path` and `url` are those of the page at the start, with the token of a server without users. */
export type ServedConsole = AdminServer & { readonly path: string; readonly url: string }

export async function serveConsole(
  { server, store }: Pick<LocalServer, 'server' | 'store'>,
  changes: Partial<ServerConfig> = {}
): Promise<ServedConsole> {
  const config = { ...defaultConfig, http: { ...defaultConfig.http, port: 0 }, ...changes }
  const log = logTo('error', process.stderr)
  const nothing = async (): Promise<void> => {}
  const served: ServedStore = {
    store,
    database: store.database,
    failed: new Promise(() => {}),
    handOver: nothing,
    close: nothing
  }
  const console = await openConsole(server, served, config, log)
  const http = (await listenHttp({ server, served, console }, () => '', config, log)) as AdminServer
  const path = console?.path ?? '/'
  return Object.assign(http, { path, url: `http://127.0.0.1:${http.address.port}${path}` })
}
