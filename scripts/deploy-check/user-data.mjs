// Renders the user data of a node as Terraform's templatefile does. Supports only what the template uses: ${name}, and
// $${ for a literal ${.
import { readFileSync } from 'node:fs'
import { inRoot } from '../support/project.mjs'

/** Renders a template. Throws if a value is missing. */
export function renderTemplate(text, values) {
  if (/(?<!%)%\{/.test(text)) throw new Error('This template has directives, which only Terraform can render.')
  return text.replace(/\$\$\{|\$\{(\w+)\}/g, (match, name) => {
    if (match === '$${') return '${'
    if (!Object.hasOwn(values, name)) throw new Error(`The template needs ${name}.`)
    return String(values[name])
  })
}

export const sampleAddresses = ['10.42.0.10', '10.42.1.10', '10.42.2.10']

/** The values that main.tf passes for a node if all variables have their defaults. */
export function sampleValues(id, changes = {}) {
  const address = sampleAddresses[id - 1]
  const others = sampleAddresses.filter((other) => other !== address)
  return {
    cluster: 'varve',
    node_id: id,
    role: id === 1 ? 'leader' : 'follower',
    private_ip: address,
    advertised_ip: address,
    peers: JSON.stringify(others.map((host) => ({ host, port: 9100 }))),
    client_port: 9000,
    cluster_port: 19000,
    peer_port: 9100,
    http_host: '127.0.0.1',
    insecure: false,
    log_level: 'info',
    backup_hours: 6,
    backup_keep: 4,
    archive_hours: 24,
    archive_url: 's3://varve-backup-example/archive',
    volume_id: `vol-0123456789abcde0${id}`,
    volume_record: `s3://varve-backup-example/volumes/vol-0123456789abcde0${id}`,
    secret_arn: 'arn:aws:secretsmanager:eu-central-1:123456789012:secret:varve-node-AbCdEf',
    key_variable: '',
    key_setting: '',
    settings_step: '',
    artefact_url: 's3://varve-artefact-example/varve-linux-arm64.tar.gz',
    artefact_sha256: '0'.repeat(64),
    ...changes
  }
}

export const renderUserData = (values) =>
  renderTemplate(readFileSync(inRoot('terraform', 'user-data.sh.tftpl'), 'utf8'), values)
