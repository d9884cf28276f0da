// Has Terraform plan clusters in different zones. Then it creates one, changes it, replaces a node, destroys everything
// except for the volumes, and creates the cluster again.
import { isKept } from '../deploy/lifecycle.mjs'

const differ = (found, wanted) =>
  JSON.stringify(found) === JSON.stringify(wanted) ? [] : [`${JSON.stringify(found)}, not ${JSON.stringify(wanted)}`]
const lacks = ({ text }, words) => (text.replace(/\s+/g, ' ').includes(words) ? [] : [text.slice(-1_000)])
const vars = (...values) => values.map((value) => `-var=${value}`)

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
