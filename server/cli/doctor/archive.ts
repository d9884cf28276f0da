// The check of `varve doctor` on the archive of a running server.

import { withTarget } from '../../tooling/connection/address.ts'
import { type OwnServer, ownServer } from '../../tooling/connection/own-server.ts'
import { textIn } from '../../tooling/connection/replies.ts'
import { bad, type Finding } from './finding.ts'

const conflict =
  'it has another writer, so the server refuses writes. Restore the archive, or run "varve backup --take-over-archive"'

/** There is no finding if the server of this configuration does not answer. */
export async function conflictFindings(file: string): Promise<Finding[]> {
  const hasConflict = await ownServer(file)
    .then(hasConflictAt)
    .catch(() => false)
  return hasConflict ? [bad('archive', conflict)] : []
}

/** The doctor sends no password, so a server that requires one is asked on its HTTP port. */
const hasConflictAt = (server: OwnServer): Promise<boolean> =>
  withTarget(server.target, (wire) => wire.call('INFO')).then(
    (info) => /^archive_state:conflict/m.test(textIn(info) ?? ''),
    async () => /^archive: /m.test(await server.readiness())
  )
