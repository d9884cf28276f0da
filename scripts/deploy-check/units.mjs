// Checks that the systemd units are valid, and how much damage a compromised service could do.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { filesUnder, inRoot } from '../support/project.mjs'

/**
 * The highest exposure that `systemd-analyze security` may report, from 0 to 100. varve-secrets.service has more,
 * because it runs as root.
 */
const exposureMax = { 'varve.service': 20, 'varve-secrets.service': 40 }

function analyze(...args) {
  const { status, stdout, stderr } = spawnSync('systemd-analyze', args, { encoding: 'utf8' })
  return { status, text: `${stdout}${stderr}`.trim() }
}

export function* checkUnits() {
  const work = mkdtempSync(join(tmpdir(), 'varve-units-'))
  try {
    const units = filesUnder('deploy', (name) => /\.(service|timer)$/.test(name))
    for (const unit of units) {
      // systemd checks that the programs exist, but these are only installed on the nodes.
      const text = readFileSync(inRoot(unit), 'utf8').replaceAll(/\/opt\/varve\/bin\/\w+/g, '/bin/true')
      writeFileSync(join(work, basename(unit)), text)
    }
    cpSync(inRoot('deploy', 'ec2', 'varve-role.conf'), join(work, 'varve.service.d', 'role.conf'))
    // On the nodes mount-volume.sh writes this unit.
    writeFileSync(join(work, 'var-lib-varve.mount'), '[Mount]\nWhat=/dev/null\nWhere=/var/lib/varve\n')
    for (const unit of units) {
      const { status, text } = analyze('verify', '--man=no', join(work, basename(unit)))
      yield [`${unit} is valid`, status === 0 && text === '' ? [] : text.split('\n')]
    }
    for (const [name, threshold] of Object.entries(exposureMax)) {
      const { status, text } = analyze('security', '--offline=true', `--threshold=${threshold}`, join(work, name))
      yield [`${name} has an exposure of at most ${threshold / 10}`, status === 0 ? [] : [text.split('\n').at(-1)]]
    }
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}
