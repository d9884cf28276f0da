// deploy.sh with stand-ins for Terraform and the AWS CLI: what it calls, what it says, and what it does when something is missing.
import { spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test as anyTest, beforeEach, describe, expect } from 'vitest'
import { failures as failuresOfScript } from '../../../scripts/deploy/stopping.mjs'
import { keyNames, table } from '../../../server/base/config/keys.ts'
import { failures } from '../../../server/base/topology/health/findings.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { commandPath, isWindows, needsShell, skipUnless } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'

const test = anyTest.runIf(skipUnless(...needsShell))
const directory = temporaryDirectory()
const state = join(directory.path, 'state')
const bin = join(root, 'scripts', 'deploy-drill', 'bin')
/** Of this machine only what the scripts stand on: a real Terraform or AWS CLI is never in reach. */
const system = join(directory.path, 'system')
mkdirSync(system)
if (!isWindows) {
  for (const tool of ['bash', 'sh', 'dirname', 'cat', 'cp', 'rm'])
    symlinkSync(commandPath(tool) as string, join(system, tool))
  symlinkSync(process.execPath, join(system, 'node'))
}

const addresses = ['10.42.0.10', '10.42.1.10', '10.42.2.10']
const write = (name: string, content: unknown) =>
  writeFileSync(join(state, name), typeof content === 'string' ? content : JSON.stringify(content))

/** What the nodes answer when they are asked for their state. A silent node's service does not answer. */
function writeStates(leader: string | null, silent: readonly number[] = [], health?: object) {
  const members = [1, 2, 3].map((id) => ({ name: String(id), lag: id, online: !silent.includes(id) }))
  for (const id of [1, 2, 3]) {
    const cluster = { leader, role: String(id) === leader ? 'LEADER' : 'FOLLOWER', members, health }
    write(`i-${id}.state`, silent.includes(id) ? 'activating\n' : `active\n${JSON.stringify(cluster)}\n`)
  }
}

const atRisk = (member: string, kind = 'stalled') => ({
  verdict: 'at-risk',
  summary: 'One more failure would stop the cluster.',
  findings: [{ kind, member, text: `The disk of member ${member} hangs.` }]
})

const writeProgram = (name: string, text: string) =>
  writeFileSync(join(state, name), `#!/bin/bash\n${text}`, { mode: 0o755 })

/** `first`: cases that take precedence. */
const writeNodes = (first = '') =>
  writeProgram(
    'on-node',
    `case "$1 $2" in
      ${first}
      *'cluster status'*) cat "$STATE/$1.state" ;;
      *cloud-init-output*) echo "log of $1" ;;
      *--dry-run*) echo '{"id":1,"bytes":500}' ;;
      *' get '*) echo works ;;
      *) echo OK && echo 'a warning' >&2 ;;
    esac`
  )

function writeOutputs(outdated: readonly string[] = [], publicIp: string | null = null) {
  const nodes = Object.fromEntries(
    addresses.map((address, i) => [
      `node${i + 1}`,
      { instance_id: `i-${i + 1}`, volume_id: `vol-${i + 1}`, private_ip: address, public_ip: publicIp }
    ])
  )
  const settings = { name: 'varve', region: 'eu-central-1', client_port: 9000, tls: true }
  const outputs = {
    nodes,
    settings,
    backup_bucket: 'bucket',
    archive_url: 's3://bucket/archive',
    secret_arn: 'nodes',
    authority_secret_arn: 'authority',
    outdated_nodes: outdated
  }
  write('outputs.json', Object.fromEntries(Object.entries(outputs).map(([name, value]) => [name, { value }])))
}

beforeEach(() => {
  rmSync(state, { recursive: true, force: true })
  mkdirSync(join(state, 'bucket'), { recursive: true })
  writeNodes()
  write('calls', '')
  writeOutputs()
  writeStates('2')
  write(
    'resources',
    'data.aws_region.current\naws_ebs_volume.data["node1"]\naws_instance.node["node1"]\naws_vpc.main\naws_s3_bucket.backup\n'
  )
  const volume = (id: number) => ({
    type: 'aws_ebs_volume',
    index: `node${id}`,
    values: {
      id: `vol-${id}`,
      size: 50,
      availability_zone: `eu-central-1${'abc'[id - 1]}`,
      arn: `arn:aws:ec2:eu-central-1:123456789012:volume/vol-${id}`,
      tags_all: { 'varve:cluster': 'varve' }
    }
  })
  write('state.json', { values: { root_module: { resources: [1, 2, 3].map(volume) } } })
})

interface Options {
  readonly input?: string
  readonly path?: string
}

function deploy(line: string, { input = '', path = `${bin}:${system}` }: Options = {}) {
  const { status, stdout, stderr } = spawnSync('bash', ['--norc', '-c', `scripts/deploy.sh ${line}`], {
    cwd: root,
    encoding: 'utf8',
    input,
    env: {
      PATH: path,
      STATE: state,
      HOME: directory.path,
      NODE_OPTIONS: `--import=${new URL('fast-clock.mjs', import.meta.url)}`
    }
  })
  return { status, stdout, stderr, calls: readFileSync(join(state, 'calls'), 'utf8').split('\n').filter(Boolean) }
}

const verbs = [
  ['init', 'terraform -chdir=… init'],
  ['plan', 'terraform -chdir=… plan'],
  ['apply -auto-approve', 'terraform -chdir=… apply -auto-approve'],
  ['apply --replace-nodes', `terraform -chdir=… apply '-replace=aws_instance.node["node3"]'`],
  ['destroy', 'terraform -chdir=… destroy -target='],
  ['destroy --delete-data', 'aws ec2 delete-volume'],
  ['ssh leader', 'aws ssm start-session'],
  ['logs follower2', 'journalctl --unit varve'],
  ['logs node1 --boot', 'cloud-init-output.log'],
  ['status', 'aws ssm send-command'],
  ['test', 'varve-admin get deploy-test'],
  ['tunnel node2', 'AWS-StartPortForwardingSessionToRemoteHost']
] as const

test.each(verbs)('%s --dry-run shows what would run, and runs nothing', (line, command) => {
  const { status, stdout, stderr, calls } = deploy(`${line} --dry-run`, { path: system })
  expect({ status, stderr, calls }).toEqual({ status: 0, stderr: '', calls: [] })
  expect(stdout.replaceAll(`-chdir=${root}terraform`, '-chdir=…')).toContain(command)
})

describe('the account', () => {
  const hasApplied = ({ calls }: { calls: string[] }) => calls.some((call) => call.startsWith('terraform apply'))
  const instance = (InstanceType: string, more = {}) => ({
    InstanceType,
    CpuOptions: { CoreCount: 2, ThreadsPerCore: 2 },
    ...more
  })

  test('with too few vCPUs stops apply before it creates anything, and plan warns', () => {
    write('quota', '9')
    write('instances.json', [
      instance('c5.xlarge'),
      instance('c5.xlarge', { InstanceLifecycle: 'spot' }),
      instance('inf1.xlarge')
    ])
    const sentence = 'need 6 vCPUs. The quota of this region is 9, of which other instances use 4.'
    expect(deploy('plan')).toMatchObject({ status: 0, stderr: expect.stringContaining(sentence) })
    const refused = deploy('apply')
    expect([refused.status, hasApplied(refused)]).toEqual([1, false])
    expect(refused.stderr).toContain('--quota-code L-1216C47A --desired-value 10 --region eu-central-1')
    expect(deploy('apply -var=instance_type=m7g.medium')).toMatchObject({ status: 0, stderr: '' })
  })

  test('with the free plan takes only a trial, unless apply is forced', () => {
    write('plan', 'FREE')
    const refused = deploy('apply')
    expect([refused.status, hasApplied(refused)]).toEqual([1, false])
    expect(refused.stderr).toContain('the free plan, which refuses the type m7g.large')
    expect(deploy('apply -var=trial=true')).toMatchObject({ status: 0, stderr: '' })
    expect(deploy('apply --force').status).toBe(0)
  })

  test('does not count the nodes twice, and never stops a change of a running cluster', () => {
    write('quota', '6')
    write('instances.json', [instance('m7g.large', { Tags: [{ Key: 'varve:cluster', Value: 'varve' }] })])
    expect(deploy('plan')).toMatchObject({ status: 0, stderr: '' })
    write('quota', '5')
    expect(deploy('apply')).toMatchObject({ status: 0, stderr: expect.stringContaining('need 6 vCPUs') })
  })

  test.each([
    'freetier get-account-plan-state, service-quotas get-service-quota',
    'ec2 describe-instance-types, ec2 describe-instances'
  ])('is deployed to without the rights to %s', (denied) => {
    write('plan', 'FREE')
    write('quota', '5')
    write('denied', denied)
    const { status, stderr } = deploy('apply')
    expect([status, stderr.match(/^Could not check .*AccessDenied/gm)?.length]).toEqual([0, 2])
  })
})

test('the tunnel reaches the port on which the console of a node listens', () => {
  const [, port] =
    /^http: \{ host: \$\{http_host\}, port: (\d+) \}$/m.exec(
      readFileSync(join(root, 'terraform', 'user-data.sh.tftpl'), 'utf8')
    ) ?? []
  expect(readFileSync(join(root, 'terraform', 'main.tf'), 'utf8')).toMatch(/^ *http_host .* : "127.0.0.1"$/m)
  const { status, stdout, calls } = deploy('tunnel leader --console --port 9555')
  expect([status, stdout]).toEqual([0, expect.stringContaining('http://127.0.0.1:9555/')])
  expect(calls.at(-1)).toContain(
    `i-2 --document-name AWS-StartPortForwardingSession --parameters {"portNumber":["${port}"],"localPortNumber":["9555"]}`
  )
})

test('the variable settings takes each section of the configuration, and no secret', () => {
  const variable = readFileSync(join(root, 'terraform', 'variables.tf'), 'utf8').split('variable "settings"')[1] ?? ''
  const [known, , secret] = [...variable.matchAll(/regex\(\s*(".*"),\s*key/g)].map(
    ([, text]) => new RegExp(JSON.parse(text as string))
  )
  expect(keyNames.filter((name) => !known?.test(name))).toEqual(['peers'])
  expect(keyNames.filter((name) => secret?.test(name))).toEqual(keyNames.filter((name) => table[name].isSecret))
})

describe('apply', () => {
  test('makes the cluster, writes its secrets and waits for it', () => {
    write('i-3.agent', 'unknown')
    writeNodes(`i-1*) rm -f "$STATE/i-3.agent" && cat "$STATE/$1.state" ;;`)
    writeStates('1')
    const { status, stdout, calls } = deploy('apply -auto-approve -var=name=x')
    expect(status).toBe(0)
    expect(calls).toContain('terraform apply -auto-approve -var=name=x')
    expect(calls).toContain('terraform console -var=name=x')
    expect(stdout).toContain('Waiting: node3 not serving yet')
    expect(stdout).toContain('All nodes serve.')

    const { password, ca, cert, key } = JSON.parse(readFileSync(join(state, 'secret-nodes'), 'utf8'))
    expect(password).toMatch(/^[\w-]{32}$/)
    const certificate = new X509Certificate(cert)
    expect(certificate.verify(new X509Certificate(ca).publicKey)).toBe(true)
    for (const address of [...addresses, '127.0.0.1']) expect(certificate.checkIP(address)).toBe(address)
    // Arguments are seen by every user of the machine.
    expect(calls.join('\n')).not.toContain(password)
    expect(key).toContain('PRIVATE KEY')
    expect(ca).toBe(JSON.parse(readFileSync(join(state, 'secret-authority'), 'utf8')).cert)
  })

  test('leaves good secrets alone, and gives new addresses a certificate of the same authority', () => {
    deploy('apply')
    const read = () => JSON.parse(readFileSync(join(state, 'secret-nodes'), 'utf8'))
    const first = read()
    deploy('apply')
    expect(read()).toEqual(first)
    writeOutputs([], '198.51.100.7')
    deploy('apply')
    const later = read()
    expect(later).toMatchObject({ password: first.password, ca: first.ca })
    expect(new X509Certificate(later.cert).checkIP('198.51.100.7')).toBe('198.51.100.7')
  })

  test('shows the boot log as soon as the setup of a node has failed', () => {
    write('i-2.state', 'inactive\nsetup failed\n')
    const { status, stderr, calls } = deploy('apply')
    expect(status).toBe(1)
    expect(stderr).toMatch(/log of i-2.*The setup of node2 has failed.*-replace=aws_instance.node\["node2"\]/s)
    expect(calls.filter((call) => call.includes('cluster status'))).toHaveLength(3)
  })

  test('shows the console of a node that never registers', () => {
    write('i-3.agent', 'unknown')
    write('i-3.console', 'booting\r\nKernel panic\r\n')
    const { status, stderr } = deploy('apply')
    expect(status).toBe(1)
    expect(stderr).toMatch(/Kernel panic\n.*does not serve after 15 minutes: node3/s)
  })

  test('replaces a node that is named beside --replace-nodes only once', () => {
    writeOutputs(['node1'])
    const { calls } = deploy('apply --replace-nodes -replace=other')
    expect(calls.filter((call) => call.includes('-replace=other'))).toHaveLength(1)
  })

  test('names nodes with older settings, and replaces them with the leader last', () => {
    writeOutputs(['node1', 'node2', 'node3'])
    expect(deploy('apply').stdout).toContain('node1, node2, node3: made from older settings.')
    const { calls } = deploy('apply --replace-nodes')
    expect(calls.filter((call) => call.includes('-replace='))).toEqual(
      ['node1', 'node3', 'node2'].map((name) => `terraform apply -replace=aws_instance.node["${name}"]`)
    )
  })
})

describe('a replacement', () => {
  const all = ['node1', 'node2', 'node3']
  const refusing = `*canstop*) echo 'Wait for member 3.'; echo 'curl: (22) 503' >&2; exit 22 ;;`
  const byHand = (...names: string[]) => names.map((name) => `'-replace=aws_instance.node["${name}"]'`).join(' ')
  const replaced = ({ calls }: { calls: string[] }) =>
    calls.flatMap((call) => /-replace=.*(node\d)/.exec(call)?.[1] ?? [])

  test('knows which findings mean that a voter does not work', () => expect(failuresOfScript).toEqual(failures))

  test('asks each node whether it can stop', () => {
    writeOutputs(all)
    const steps = deploy('apply --replace-nodes').calls.flatMap(
      (call) => /instance-ids (i-\d) .*canstop|-replace=.*(node\d)/.exec(call)?.slice(1).join('') ?? []
    )
    expect(steps).toEqual(['i-1', 'node1', 'i-3', 'node3', 'i-2', 'node2'])
  })

  test.each([
    ['whose disk hangs', () => writeStates('2', [], atRisk('3'))],
    ['that is down', () => writeStates('2', [3], atRisk('3', 'offline'))]
  ])('begins with a node %s, and stops no other one while the cluster needs that', (_, makeSick) => {
    makeSick()
    writeOutputs(all)
    writeNodes(refusing)
    const result = deploy('apply --replace-nodes')
    expect([result.status, replaced(result)]).toEqual([1, ['node3']])
  })

  test('waits for the cluster, and then says how to go on', () => {
    writeOutputs(['node1'])
    writeNodes(refusing)
    const result = deploy('apply --replace-nodes')
    expect([result.status, replaced(result)]).toEqual([1, []])
    expect(result.stdout).toContain('Waiting until the cluster can do without node1: Wait for member 3.\n')
    expect(result.stderr).toMatch(/node1 is not replaced.*Wait for member 3.\n.*--ignore-health/)
  })

  test('does not take a node for sick that only SSM does not reach', () => {
    writeOutputs(['node1'])
    write('i-1.agent', 'unknown')
    expect(replaced(deploy('apply --replace-nodes'))).toEqual([])
  })

  test('replaces a node that only SSM does not reach if the cluster is healthy', () => {
    writeStates('2', [], { verdict: 'healthy', failuresTolerated: 1, summary: 'All is well.', findings: [] })
    writeOutputs(['node1'])
    write('i-1.agent', 'unknown')
    expect(replaced(deploy(`apply ${byHand('node1')}`))).toEqual(['node1'])
  })

  test('stops no node if SSM reaches none', () => {
    for (const id of [1, 2, 3]) write(`i-${id}.agent`, 'unknown')
    const result = deploy(`apply ${byHand(...all)}`)
    expect([result.status, replaced(result)]).toEqual([1, []])
  })

  test('with --ignore-health does not wait for a member that was removed', () => {
    writeOutputs(all)
    writeStates('2', [3])
    write('i-2.state', `active\n${JSON.stringify({ leader: '2', members: [{ name: '1' }, { name: '2' }] })}`)
    const result = deploy('apply --replace-nodes --ignore-health')
    expect([result.status, replaced(result)]).toEqual([0, ['node1', 'node3', 'node2']])
  })

  test('with --ignore-health needs no majority', () => {
    writeOutputs(all)
    writeStates(null)
    writeNodes(refusing)
    expect(replaced(deploy('apply --replace-nodes --ignore-health'))).toEqual(all)
  })

  test('by hand is refused if the cluster needs the node, or if it stops two that work', () => {
    expect(deploy(`apply ${byHand('node1', 'node3')}`).stderr).toContain('node3 would stop at the same time')
    writeNodes(refusing)
    const refused = deploy(`apply ${byHand('node1')}`)
    expect([refused.status, replaced(refused)]).toEqual([1, []])
    expect(replaced(deploy(`apply ${byHand('node1')} --ignore-health`))).toEqual(['node1'])
  })

  test('by hand goes on for nodes whose setup has failed', () => {
    writeStates(null, [1, 2, 3])
    writeNodes(refusing)
    expect(replaced(deploy(`apply ${byHand(...all)}`))).toHaveLength(1)
  })
})

describe('destroy', () => {
  test('keeps the data volumes and lists them', () => {
    const { status, stdout, calls } = deploy('destroy -auto-approve')
    expect(status).toBe(0)
    expect(calls.at(-1)).toBe('terraform destroy -target=aws_instance.node -target=aws_vpc.main -auto-approve')
    expect(stdout).toContain('  node1  vol-1  50 GiB  eu-central-1a\n')
  })

  test('deletes them once the name of the cluster is typed', () => {
    const kept = deploy('destroy --delete-data', { input: 'yes\n' })
    expect(kept).toMatchObject({ status: 1, stderr: 'The volumes are kept.\n' })
    expect(kept.calls.join('\n')).not.toContain('delete-volume')
    // An interrupted run has deleted this volume, but left it in the state.
    write('vol-1.deleted', '')
    const { status, calls } = deploy('destroy --delete-data', { input: 'varve\n' })
    expect(status).toBe(0)
    expect(calls.slice(-2)).toEqual([
      'aws ec2 delete-volume --region eu-central-1 --volume-id vol-3',
      'terraform state rm aws_ebs_volume.data["node3"]'
    ])
  })
})

describe('restore', () => {
  const onNodes = (calls: readonly string[]) =>
    calls.flatMap(
      (call) => /--instance-ids (.*) --parameters \{"commands":\["(.*?)"\]/.exec(call)?.slice(1).join(': ') ?? []
    )

  beforeEach(() => {
    write('objects.json', [
      { Key: 'node2/ab/backups/000010.catalogue', LastModified: '2026-01-02T00:00:00+00:00' },
      { Key: 'node3/cd/backups/000004.catalogue', LastModified: '2026-01-01T00:00:00+00:00' }
    ])
  })

  test('gives the newest state to one node while all are stopped', () => {
    const { status, calls } = deploy('restore', { input: 'varve\n' })
    const all = (step: string) => [1, 2, 3].map((id) => `^i-${id}: .*${step}`)
    const steps = [
      ...all('mountpoint'),
      '^i-1: .*--dry-run',
      ...all('df '),
      '^i-1: .*varve restore .s3:..bucket.archive. ',
      '^i-1: du ',
      ...all('df ').slice(1),
      ...all('mountpoint'),
      ...all('systemctl stop'),
      ...all('data-before'),
      '^i-1: mv -T \\S+restored',
      ...all('systemctl start'),
      ...all('cluster status')
    ]
    expect([status, onNodes(calls)]).toEqual([0, steps.map((step) => expect.stringMatching(step))])
  })

  test('leaves the cluster running if a node has no room for a second copy', () => {
    writeNodes(`*'"du '*) echo 1000 restored ;; i-2*'"df '*) echo Avail 2000 ;; i-3*'"df '*) echo Avail 900 ;;`)
    const { stderr, calls } = deploy('restore', { input: 'varve\n' })
    expect(stderr).toMatch(/^node3: no room.*--delete-data.*The cluster is unchanged/)
    expect(calls.join()).not.toContain('systemctl')
  })

  test('downloads nothing if a node has no room for the base, and counts an earlier download as room', () => {
    writeNodes(`i-1*'"df '*) echo Avail 300 300 restored ;; i-2*'"df '*) echo Avail 300 ;;`)
    const { stderr, calls } = deploy('restore', { input: 'varve\n' })
    expect(stderr).toMatch(/^node2: no room.*The cluster is unchanged/)
    expect(calls.join()).not.toContain('RESTORE.tmp')
  })

  test('with --delete-data, empties the first node before the download, and the others after it', () => {
    const { status, calls } = deploy('restore --delete-data', { input: 'varve\nvarve\n' })
    expect(status).toBe(0)
    expect(onNodes(calls).join()).toMatch(
      /canstop,i-1: systemctl stop varve && rm -rf .*varve restore .*i-1: mv -T .*i-3: rm -rf \S+data-before.*systemctl start/
    )
  })

  test.each([
    ['the name is not typed', '', '', []],
    ['the moment does not exist', '*--dry-run*) exit 1 ;;', 'varve\nvarve\n', []],
    ['the cluster needs the first node', '*canstop*) exit 22 ;;', 'varve\nvarve\n', []],
    ['the download fails', `*RESTORE.tmp*) exit 1 ;;`, 'varve\nvarve\n', ['i-1']],
    ['the backup is not confirmed', '', 'varve\n', ['i-1']]
  ])('with --delete-data, keeps a majority if %s', (_, cases, input, touched) => {
    writeNodes(cases)
    const { status, calls } = deploy('restore --delete-data', { input })
    const changes = onNodes(calls).filter((line) => /systemctl|rm -rf \S+data/.test(line))
    expect([status, changes.map((line) => line.slice(0, 3))]).toEqual([1, touched])
  })

  test.each([
    ['waits for a snapshot that advances', '$count', 0],
    ['gives up on a snapshot that stands still', '7', 1]
  ])('%s', (_, share, status) => {
    write('count', '0')
    writeNodes(`i-3*'cluster status'*)
      count=$(($(cat "$STATE/count") + 1)); echo $count >"$STATE/count"
      if ((count > 15)); then cat "$STATE/i-3.state"
      else echo active; echo "accepting: Member 3 receives a snapshot: ${share} % of 99.0 GiB"; exit 22; fi ;;`)
    expect(deploy('restore', { input: 'varve\n' })).toMatchObject({
      status,
      stdout: expect.stringContaining('node3 has 7 % of the data.')
    })
  })

  test.each([
    ['the name of the cluster is not typed', 0, 'yes\n'],
    ['the download fails', 1, 'varve\n']
  ])('leaves the cluster running if %s', (_, code, input) => {
    writeNodes(`*RESTORE.tmp*) exit ${code} ;;`)
    const { stderr, calls } = deploy('restore --backup node3/cd/4', { input })
    expect(stderr).toContain('The cluster is unchanged.')
    expect(onNodes(calls).join()).toMatch(/node3.cd.*--backup=4/)
    expect(calls.join()).not.toContain('systemctl')
  })

  test.each([
    ['before', () => write('i-3.agent', 'stopped')],
    ['during', () => writeNodes(`*RESTORE.tmp*) echo stopped >"$STATE/i-3.agent" ;;`)]
  ])('leaves the cluster running if a node stops %s the download', (_, stop) => {
    stop()
    const { stderr, calls } = deploy('restore', { input: 'varve\n' })
    expect(stderr).toMatch(/^node3: .*The cluster is unchanged/s)
    expect(calls.join()).not.toContain('systemctl')
  })
})

describe('the nodes', () => {
  test('are reached by their names, or by what they are at the moment', () => {
    const last = (line: string) => deploy(line).calls.at(-1)
    expect(last('ssh node3')).toBe('aws ssm start-session --region eu-central-1 --target i-3')
    expect(last('ssh leader')).toBe('aws ssm start-session --region eu-central-1 --target i-2')
    expect(last('ssh follower1')).toBe('aws ssm start-session --region eu-central-1 --target i-1')
    expect(last('ssh follower2')).toBe('aws ssm start-session --region eu-central-1 --target i-3')
    expect(last('logs leader --lines 50 --follow')).toMatch(
      /i-2 .*journalctl --unit varve --lines 50 --no-pager --follow/
    )
    expect(last('tunnel node1 --port 9555')).toMatch(
      /i-1 .*"host":\["10.42.0.10"\],"portNumber":\["9000"\],"localPortNumber":\["9555"\]/
    )
  })

  test('status names the leader, and fails while a node is silent', () => {
    const good = deploy('status')
    expect(good.status).toBe(0)
    expect(good.stdout).toBe(
      [
        'node1  i-1  10.42.0.10  service active  follower  lag 1',
        'node2  i-2  10.42.1.10  service active  leader',
        'node3  i-3  10.42.2.10  service active  follower  lag 3',
        'health not checked\n'
      ].join('\n')
    )
    writeStates('2', [3])
    expect(deploy('status')).toMatchObject({ status: 1, stderr: 'node3: look at scripts/deploy.sh logs node3\n' })
    writeStates(null)
    expect(deploy('status').stderr).toBe('No node leads: the cluster takes no writes.\n')
    expect(deploy('ssh leader').stderr).toBe('No node knows a leader. Name one of node1, node2, node3 instead.\n')
  })

  test('status prints the verdict of the cluster, and fails on it', () => {
    writeStates('2', [], { verdict: 'healthy', summary: 'All is well.', findings: [] })
    expect(deploy('status')).toMatchObject({ status: 0, stdout: expect.stringMatching(/\nhealthy: All is well.\n$/) })
    writeStates('2', [], atRisk('3'))
    const stdout = expect.stringMatching(/\nat risk: One more .*\n {2}The disk of member 3 hangs.\n$/)
    expect(deploy('status')).toMatchObject({ status: 1, stdout })
  })

  test.each(['stopped', 'unknown'])('are reached while the first one is %s', (agent) => {
    write('i-1.agent', agent)
    const { status, stdout, stderr, calls } = deploy('status')
    expect(stdout).toMatch(/^node1 .* SSM does not reach it.*\nnode2 .* leader\nnode3 .* follower/)
    expect([status, stderr]).toEqual([1, 'node1: look at scripts/deploy.sh logs node1 --boot\n'])
    expect(calls.filter((call) => call.includes('cancel-command'))).toHaveLength(agent === 'stopped' ? 1 : 0)
    for (const verb of ['ssh', 'logs', 'tunnel']) {
      const { status, calls } = deploy(`${verb} leader`)
      expect([status, calls.at(-1)]).toEqual([0, expect.stringContaining('--target i-2')])
    }
    write('i-1.console', 'reboot: Power down')
    expect(deploy('logs node1 --boot').stdout).toContain('reboot: Power down')
  })

  test('a missing permission is not taken for a stopped node', () => {
    write('denied', 'ssm get-command-invocation')
    const { stderr, calls } = deploy('status')
    expect(stderr).toContain('AccessDenied')
    expect(calls.filter((call) => call.includes('cancel-command'))).toHaveLength(3)
  })

  test('Ctrl-C in a session belongs to the session', () => {
    writeProgram('session', 'kill -INT $PPID')
    expect(deploy('ssh node1').status).toBe(0)
  })

  test('test writes on one and reads on another', () => {
    const { status, stdout } = deploy('test')
    expect(status).toBe(0)
    expect(stdout).toMatch(
      /^node1: set deploy-test-\w+ works: OK\nnode2: get deploy-test-\w+: works\nnode3: del deploy-test-\w+: OK\n/
    )
  })
})

describe('what is wrong is said', () => {
  test.each([
    ['fly', 2, 'There is no command "fly".'],
    ['ssh', 2, 'Which node? For example: scripts/deploy.sh ssh leader'],
    ['ssh node9', 2, 'There is no node "node9".'],
    ['status node1', 2, '"status" does not take "node1".'],
    ['logs node1 --lines many', 2, '--lines takes a whole number'],
    ['logs node1 --boot --follow', 2, '--boot cannot be followed'],
    ['tunnel node1 --port 0', 2, '--port takes a port'],
    ['plan --fast', 2, "Unknown option '--fast'"]
  ])('%s', (line, code, sentence) => {
    const { status, stderr } = deploy(line)
    expect(status).toBe(code)
    expect(stderr).toContain(sentence)
  })

  test('a missing tool is named', () => {
    expect(deploy('plan', { path: system }).stderr).toContain('Terraform is not installed.')
    const some = join(directory.path, 'some')
    mkdirSync(some)
    symlinkSync(join(bin, 'terraform'), join(some, 'terraform'))
    expect(deploy('status', { path: `${some}:${system}` }).stderr).toContain('The AWS CLI is not installed')
    symlinkSync(join(bin, 'aws'), join(some, 'aws'))
    expect(deploy('ssh node1', { path: `${some}:${system}` }).stderr).toContain('The Session Manager plugin')
  })

  test('nodes that SSM does not know', () => {
    for (const id of [1, 2, 3]) write(`i-${id}.agent`, 'unknown')
    expect(deploy('status').stderr).toBe(
      'SSM does not reach the nodes: they are stopped or still starting, or the cluster was destroyed.\n'
    )
  })

  test('a cluster that does not exist is named', () => {
    write('outputs.json', {})
    expect(deploy('status').stderr).toBe('There is no cluster yet. Make it with: scripts/deploy.sh apply\n')
  })
})
