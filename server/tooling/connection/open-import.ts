// Asks servers whether they have an import from Redis that has not ended.
import type { ImportPhase } from '../../core/store/import-record.ts'
import { phaseNamed } from '../../core/store/open-import.ts'
import { textIn } from './replies.ts'
import { isReplyError, type Wire } from './wire.ts'

/** The phase at each server. It is undefined without an open import, and if the user may not run INFO. */
export const importPhasesOf = (servers: readonly { readonly wire: Wire }[]): Promise<(ImportPhase | undefined)[]> =>
  Promise.all(
    servers.map(async ({ wire }) => {
      const info = await wire
        .call('INFO', 'persistence')
        .catch((error) => (isReplyError(error) ? null : Promise.reject(error)))
      return phaseNamed(/^import_phase:(\w+)/m.exec(textIn(info) ?? '')?.[1])
    })
  )
