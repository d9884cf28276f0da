// The AWS account of the drill: the directory from which bin/aws and bin/terraform answer.
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { sampleValues } from '../deploy-check/user-data.mjs'
import { inRoot } from '../support/project.mjs'

/** Like the agent of SSM, it runs the command with sh, as root, and without HOME. */
const onNode = `#!/bin/sh
line=$(node -p 'JSON.parse(process.argv[1]).commands.join("\\n")' "$2")
exec nsenter --target "$(cat "$STATE/$1.init")" --all --root --wd env -i PATH=/usr/sbin:/usr/bin sh -c "$line"
`

/** The machines have no S3, so they share a folder of the account for the archive. */
export const archiveUrl = sampleValues(1).archive_url.replace('s3://', 'file:///drill-account/')

export class Account {
  constructor(directory, names) {
    this.directory = directory
    const node = (name, i) => [name, { instance_id: `i-${name}`, private_ip: sampleValues(i + 1).private_ip }]
    const outputs = {
      nodes: Object.fromEntries(names.map(node)),
      settings: { name: 'varve', region: 'eu-central-1', client_port: 9000, tls: true },
      secret_arn: sampleValues(1).secret_arn,
      authority_secret_arn: 'authority',
      archive_url: archiveUrl,
      outdated_nodes: []
    }
    const archive = this.pathOf(sampleValues(1).archive_url)
    mkdirSync(archive, { recursive: true })
    chmodSync(archive, 0o777)
    mkdirSync(dirname(this.pathOf(sampleValues(1).artefact_url)))
    const values = Object.entries(outputs).map(([name, value]) => [name, { value }])
    writeFileSync(join(directory, 'outputs.json'), JSON.stringify(Object.fromEntries(values)))
    writeFileSync(join(directory, 'on-node'), onNode, { mode: 0o755 })
  }

  /** The file of an object in S3. */
  pathOf(url) {
    return join(this.directory, url.slice('s3://'.length))
  }

  /** Runs deploy.sh. SSM accepts commands for a machine that does not run, but never delivers them. */
  deploy(machines, args, input) {
    for (const { name, init } of machines) {
      const at = (suffix) => join(this.directory, `i-${name}.${suffix}`)
      rmSync(at('agent'), { force: true })
      writeFileSync(at(init ? 'init' : 'agent'), init ?? 'stopped')
    }
    const PATH = `${inRoot('scripts', 'deploy-drill', 'bin')}:${process.env.PATH}`
    const options = { env: { PATH, STATE: this.directory }, encoding: 'utf8', input }
    const { status, stdout, stderr } = spawnSync(inRoot('scripts', 'deploy.sh'), args, options)
    return { status, text: `${stdout}${stderr}` }
  }
}
