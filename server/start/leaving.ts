// Stops serving clients when the removal of this member begins, while the cluster still answers its requests.

import { ownOf } from '../base/topology/view.ts'
import type { Log } from '../core/logging/log.ts'
import type { Server } from './server.ts'

export function drainAtRemoval(server: Server, log: Log): void {
  const view = server.cluster?.view
  const stop = view?.onChange(() => {
    if (ownOf(view).standing !== 'leaving') return
    stop?.()
    log.info('this member is being removed: its clients move to the others')
    void server.drain().then(() => server.stop())
  })
}
