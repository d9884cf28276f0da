// The check of `varve doctor` on the certificate files of a server, which it uses from its next start at the latest.
import type { Effective } from '../../base/config/load.ts'
import { certificateFindings } from '../../start/certificates.ts'
import { messageOf } from '../../tooling/terminal/exit.ts'
import { bad, type Finding, warning, well } from './finding.ts'

const name = 'certificates'

export async function tlsFindings(effective: Effective): Promise<Finding[]> {
  const { cert, key } = effective.config.tls
  if (cert === undefined || key === undefined) return []
  try {
    const { faults, warnings } = await certificateFindings(effective)
    const findings = [...faults.map((text) => bad(name, text)), ...warnings.map((text) => warning(name, text))]
    return findings.length > 0 ? findings : [well(name, `${cert} can be used`)]
  } catch (error) {
    // The key may be readable only for the account of the server.
    const isDenied = (error as { cause?: { code?: string } }).cause?.code === 'EACCES'
    return [(isDenied ? warning : bad)(name, messageOf(error))]
  }
}
