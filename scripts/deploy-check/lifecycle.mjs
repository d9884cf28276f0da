// Has Terraform plan clusters in different zones. Then it creates one, changes it, replaces a node, destroys everything
// except for the volumes, and creates the cluster again. It also checks the settings, an existing VPC, and released states.
import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nodesQuestion } from '../deploy/account.mjs'
import { isKept, targetsOf } from '../deploy/lifecycle.mjs'
import { inRoot, output as outputOf } from '../support/project.mjs'
import { readSources } from './module.mjs'

const differ = (found, wanted) =>
  JSON.stringify(found) === JSON.stringify(wanted) ? [] : [`${JSON.stringify(found)}, not ${JSON.stringify(wanted)}`]
const lacks = ({ text }, words) => (text.replace(/\s+/g, ' ').includes(words) ? [] : [text.slice(-1_000)])
const vars = (...values) => values.map((value) => `-var=${value}`)

export const tagsOf = (count) => `tags={${Array.from({ length: count }, (_, i) => `tag${i}="x"`)}}`

/** moto accepts endpoints that AWS refuses, so their rules are checked in the plan. */
export function* checkZones(sandbox) {
  const planned = sandbox.succeed('plan', '-out=plan', ...vars('region=us-west-1', 'instance_type=m6g.large'))
  const { resources } = sandbox.succeed('show', '-json', 'plan').json().planned_values.root_module
  const values = (kind, name) =>
    resources.filter(({ address }) => address.startsWith(`${kind}[`)).map((resource) => resource.values[name])
  const [a, b] = values('aws_subnet.node', 'availability_zone')
  yield [
    'a region with two zones has nodes in both',
    a === b ? [a] : differ(values('aws_subnet.node', 'availability_zone'), [a, b, a])
  ]
  yield ['and a warning', lacks(planned, 'Nodes share an availability zone')]
  yield ['endpoints have one subnet in each zone', differ(values('aws_subnet.endpoint', 'availability_zone'), [a, b])]
  yield [
    'endpoints are those that all regions have',
    differ(
      values('aws_vpc_endpoint.interface', 'service_name').map((name) => name.split('.').at(-1)),
      ['secretsmanager', 'ssm', 'ssmmessages']
    )
  ]
  for (const [what, given, words] of [
    ['a type of another architecture', ['instance_type=m7i.large'], 'has no arm64 processor'],
    ['a type without NVMe', ['architecture=x64', 'instance_type=m4.large'], 'does not attach volumes by NVMe'],
    ['a zone without the type', ['region=us-east-1', 'zones=["us-east-1e"]'], 'has no instances of the type']
  ])
    yield [`${what} is refused`, lacks(sandbox.run('plan', ...vars(...given)), words)]
}

/** Attributes that moto does not return, so that every plan changes them. */
const forgotten = /^aws_instance\..* vpc_security_group_ids$|^aws_s3_bucket\..* tags_all$|_rule\..* description$/

/** The attributes that an apply would change, each after the address of its resource. */
function changesOf(sandbox, ...args) {
  sandbox.succeed('plan', '-out=plan', ...args)
  return sandbox
    .succeed('show', '-json', 'plan')
    .json()
    .resource_changes.flatMap(({ address, change: { before, after } }) =>
      Object.keys({ ...before, ...after })
        .filter((name) => differ(before?.[name], after?.[name]).length > 0)
        .map((name) => `${address} ${name}`)
    )
    .filter((change) => !forgotten.test(change))
}

export function* checkLifecycle(sandbox) {
  const apply = (...args) => sandbox.succeed('apply', '-auto-approve', '-parallelism=30', ...args)
  // Terraform omits outputs that are null.
  const output = (name) => sandbox.succeed('output', '-json').json()[name]?.value
  const ofNodes = (field) => Object.values(output('nodes')).map((node) => node[field])
  apply()
  yield ['apply makes a cluster, and another one changes nothing', changesOf(sandbox)]
  yield ['it is in three zones', differ(ofNodes('zone'), ['eu-central-1a', 'eu-central-1b', 'eu-central-1c'])]
  yield [
    'its nodes are current and private',
    differ([output('outdated_nodes'), output('leader_public_ip')], [[], undefined])
  ]
  yield ['its volumes do not move', lacks(sandbox.run('plan', ...vars('zones=["eu-central-1b"]')), 'cannot move')]
  const volumes = ofNodes('volume_id')
  const tagged = changesOf(sandbox, ...vars(tagsOf(48))).filter((change) => change.endsWith(' tags_all'))
  const hasTags = (type) => tagged.some((change) => change.startsWith(`${type}.`))
  yield [
    'tags reach the nodes, but no object, which takes only ten',
    differ(['aws_instance', 'aws_s3_object'].map(hasTags), [true, false])
  ]

  const keySecret = 'arn:aws:secretsmanager:eu-central-1:123456789012:secret:key-AbCdEf'
  yield [
    'a key of the data changes only the rights of the nodes',
    differ(changesOf(sandbox, ...vars(`storage_key_secret_arn=${keySecret}`)), ['aws_iam_role_policy.node policy'])
  ]
  for (const setting of ['log_level=debug', 'instance_type=m7g.xlarge']) {
    yield [`${setting} leaves running nodes alone`, changesOf(sandbox, ...vars(setting))]
    sandbox.succeed('apply', 'plan')
    yield ['and names them', differ(output('outdated_nodes'), ['node1', 'node2', 'node3'])]
  }
  const isPublic = vars('instance_type=m7g.xlarge', 'public_access=true', 'client_cidrs=["203.0.113.0/24"]')
  apply(...isPublic, '-replace=aws_instance.node["node2"]')
  yield ['a replaced node has the new settings', differ(output('outdated_nodes'), ['node1', 'node3'])]
  yield ['nodes are public with public_access', output('leader_public_ip') ? [] : ['node1 has no public address']]

  yield ['terraform destroy by itself is refused', lacks(sandbox.run('destroy', '-auto-approve'), 'prevent_destroy')]
  // The same steps as in "deploy.sh destroy".
  const listed = () =>
    sandbox
      .succeed('state', 'list')
      .text.split('\n')
      .filter((address) => address && !address.startsWith('data.'))
  const targets = listed()
    .filter((address) => !isKept(address))
    .map((address) => `-target=${address}`)
  sandbox.succeed('destroy', '-auto-approve', '-parallelism=30', ...targets)
  yield [
    'the volumes and the backups outlive the cluster',
    differ(listed(), [
      ...['node1', 'node2', 'node3'].map((name) => `aws_ebs_volume.data["${name}"]`),
      ...['', '_lifecycle_configuration', '_public_access_block', '_versioning'].map(
        (part) => `aws_s3_bucket${part}.backup`
      )
    ])
  ]
  apply()
  yield ['and the next one uses them', differ(ofNodes('volume_id'), volumes)]
}

const ask = (sandbox, question, ...args) => JSON.parse(sandbox.answer(question, 'console', ...args))

/** systemd reads a value in double quotes as the shell does, apart from the expansions that the quoting prevents. */
export function* checkSettings(sandbox) {
  const text = `a "b" 'c' \\n \\ $HOME \${x} $(exit 1) \`exit 1\` %h # é`
  writeFileSync(join(sandbox.directory, 'given.json'), JSON.stringify({ settings: { 'shards.etcd_prefix': text } }))
  const step = Buffer.from(ask(sandbox, 'base64encode(local.settings_step)', '-var-file=given.json'), 'base64')
  for (const path of ['varve', 'systemd/system/varve.service.d'])
    mkdirSync(join(sandbox.directory, 'etc', path), { recursive: true })
  const script = `${String(step).replaceAll('>/etc/', '>etc/')}\n. etc/varve/settings.env\nprintf %s "$VARVE_SHARDS_ETCD_PREFIX"`
  const { stdout } = spawnSync('bash', ['--norc', '-euc', script], { cwd: sandbox.directory, encoding: 'utf8' })
  yield ['a setting reaches the service as it was written', differ(stdout, text)]
  yield [
    'a trial has small instances, and deploy.sh learns that',
    differ(ask(sandbox, nodesQuestion, ...vars('trial=true', 'region=us-east-2')), 'varve t4g.small us-east-2')
  ]
}

const application = `resource "aws_vpc" "app" {
  cidr_block = "10.7.0.0/16"
}

resource "aws_subnet" "app" {
  count             = 3
  vpc_id            = aws_vpc.app.id
  cidr_block        = "10.7.\${count.index}.0/24"
  availability_zone = "eu-central-1\${["c", "a", "b"][count.index]}"
}

output "subnets" {
  value = aws_subnet.app[*].id
}
`

export function* checkExistingVpc(sandbox) {
  const file = join(sandbox.directory, 'application.tf')
  writeFileSync(file, application)
  sandbox.succeed('apply', '-auto-approve', '-state=application.tfstate', '-target=aws_subnet.app')
  const subnets = sandbox.succeed('output', '-state=application.tfstate', '-json', 'subnets').json()
  rmSync(file)
  const given = (ids, ...more) => vars(`subnet_ids=${JSON.stringify(ids)}`, 'trial=true', ...more)
  const reserved = given(subnets, 'private_ips=["10.7.0.3","10.7.2.10","10.7.2.11"]')
  const refusal = sandbox.run('plan', ...reserved)
  yield ['a reserved address is refused', lacks(refusal, 'The address of node1 must be in 10.7.0.0/24')]
  yield ['so is one of another subnet', lacks(refusal, 'The address of node2 must be in 10.7.1.0/24')]
  sandbox.succeed('apply', '-auto-approve', '-parallelism=30', ...given(subnets.slice(0, 2)))
  const nodes = Object.values(sandbox.succeed('output', '-json', 'nodes').json())
  yield [
    'the nodes have the zones and addresses of their subnets',
    differ(
      nodes.map(({ zone, private_ip: address }) => `${zone} ${address}`),
      ['eu-central-1c 10.7.0.10', 'eu-central-1a 10.7.1.10', 'eu-central-1c 10.7.0.11']
    )
  ]
  const shared = /^aws_(vpc|vpc_endpoint|subnet|route\w*|internet_gateway|default_\w+)\..*/gm
  yield ['nothing that the VPC shares is created or adopted', sandbox.succeed('state', 'list').text.match(shared) ?? []]
  yield ['another apply changes nothing', changesOf(sandbox, ...given(subnets.slice(0, 2)))]
}

/** Only 0.2.0 has this endpoint, which is deleted. */
const unneeded = 'aws_vpc_endpoint.interface["ec2messages"]'

/** Creates a cluster with the module of a release, and plans with the present one. */
export function* checkReleased(sandbox, { version, commit }) {
  const git = (...args) => outputOf('git', ['-C', inRoot(), ...args])
  const names = git('ls-tree', '--name-only', `${commit}:terraform`)?.split('\n')
  if (names === undefined) throw new Error(`The git history lacks the release ${version}.`)
  const present = readSources(sandbox.directory)
  const use = (sources) => {
    for (const name of readSources(sandbox.directory).keys()) rmSync(join(sandbox.directory, name))
    for (const [name, text] of sources) writeFileSync(join(sandbox.directory, name), text)
  }
  use(
    names.filter((name) => /\.tf(tpl)?$/.test(name)).map((name) => [name, git('show', `${commit}:terraform/${name}`)])
  )
  sandbox.succeed('apply', '-auto-approve', '-parallelism=30')
  use(present)
  sandbox.succeed('plan', '-out=plan')
  const changes = sandbox.succeed('show', '-json', 'plan').json().resource_changes
  yield [
    `a state of ${version} plans without replacing anything`,
    changes
      .filter(({ address, change }) => change.actions.includes('delete') && address !== unneeded)
      .map(({ address }) => address)
  ]
  const targets = targetsOf(sandbox.succeed('state', 'list').text).map((address) => `-target=${address}`)
  const { status, text } = sandbox.run('plan', '-destroy', '-refresh=false', ...targets)
  yield ['and deploy.sh can destroy it', status === 0 ? [] : [text.slice(-1_000)]]
}
