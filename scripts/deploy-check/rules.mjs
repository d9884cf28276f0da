// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are expressions of Terraform
// Security rules for the Terraform module. Each rule returns its violations as sentences.
import { jsonArgument } from './module.mjs'

/** The first block of a kind. A block that was written as an argument is not in a list. */
const first = (blocks) => [blocks ?? {}].flat()[0]
const isTrue = (value) => value === true || value === 'true'

const portsByRanges = {
  '${toset(var.client_cidrs)}': ['${var.client_port}', '${var.cluster_port}'],
  '${toset(var.metrics_cidrs)}': [9080]
}

/** The rules by name. `all(kind)` returns the resources of a kind. */
const rules = {
  'clients and Prometheus reach only their ports, from the given ranges': ({ all }) =>
    all('aws_vpc_security_group_ingress_rule')
      .filter(({ body }) => body.referenced_security_group_id === undefined)
      .filter(
        ({ body }) =>
          body.cidr_ipv4 !== '${each.key}' ||
          body.ip_protocol !== 'tcp' ||
          body.from_port !== body.to_port ||
          !portsByRanges[body.for_each]?.includes(body.from_port)
      )
      .map(
        ({ address }) => `${address} opens something else than a client port for client_cidrs or 9080 for metrics_cidrs`
      ),

  'nodes reach each other on the peer and client ports, and endpoints on 443': ({ all }) =>
    ['ingress', 'egress'].flatMap((direction) =>
      all(`aws_vpc_security_group_${direction}_rule`)
        .filter(({ body }) => body.referenced_security_group_id !== undefined)
        .filter(({ address, body }) => {
          const isPeer = body.security_group_id === body.referenced_security_group_id
          const nodePort = address.endsWith('.admin') ? '${var.client_port}' : '${var.peer_port}'
          const port = isPeer ? nodePort : 443
          return body.ip_protocol !== 'tcp' || body.from_port !== port || body.to_port !== port
        })
        .map(({ address }) => `${address} opens another port than its group needs`)
    ),

  'nodes send nothing to the internet, except HTTPS from an existing VPC': ({ all }) =>
    all('aws_vpc_security_group_egress_rule')
      .filter(({ body }) => body.cidr_ipv4 !== undefined || body.cidr_ipv6 !== undefined)
      .filter(
        ({ body }) =>
          body.for_each !== '${toset(local.owns_vpc ? [] : var.aws_cidrs)}' ||
          body.cidr_ipv4 !== '${each.key}' ||
          body.ip_protocol !== 'tcp' ||
          body.from_port !== 443 ||
          body.to_port !== 443
      )
      .map(({ address }) => `${address} lets nodes connect to addresses outside their groups`),

  'security groups have their rules in resources of their own': ({ module, all }) => [
    ...all('aws_security_group')
      .filter(({ body }) => body.ingress !== undefined || body.egress !== undefined)
      .map(({ address }) => `${address} has rules inside, which no other rule here looks at`),
    ...module.resources
      .filter(({ kind }) => kind === 'aws_security_group_rule')
      .map(({ address }) => `${address}: use aws_vpc_security_group_ingress_rule or …_egress_rule`)
  ],

  'there is no SSH': ({ module, all }) => [
    ...all('aws_instance')
      .filter(({ body }) => body.key_name !== undefined)
      .map(({ address }) => `${address} has an SSH key; SSM is the way in`),
    ...module.resources
      .filter(({ kind }) => kind === 'aws_key_pair')
      .map(({ address }) => `${address}: nodes have no SSH keys`)
  ],

  'instances answer only version 2 of the metadata service': ({ all }) =>
    all('aws_instance')
      .filter(({ body }) => {
        const options = first(body.metadata_options)
        return options.http_tokens !== 'required' || options.http_put_response_hop_limit !== 1
      })
      .map(({ address }) => `${address} answers metadata requests without a token, or of containers`),

  'nodes have no public address unless public_access is set': ({ all }) => [
    ...all('aws_instance')
      .filter(({ body }) => body.associate_public_ip_address !== undefined)
      .map(({ address }) => `${address} takes a public address by itself`),
    ...all('aws_subnet')
      .filter(({ body }) => body.map_public_ip_on_launch !== undefined)
      .map(({ address }) => `${address} gives public addresses to all instances`),
    ...['aws_eip', 'aws_internet_gateway', 'aws_route'].flatMap((kind) =>
      all(kind)
        .filter(({ body }) => !`${body.count} ${body.for_each}`.includes('var.public_access'))
        .map(({ address }) => `${address} does not depend on var.public_access`)
    )
  ],

  'volumes are encrypted': ({ all }) => [
    ...all('aws_ebs_volume')
      .filter(({ body }) => !isTrue(body.encrypted))
      .map(({ address }) => `${address} is not encrypted`),
    ...all('aws_instance')
      .filter(({ body }) => !isTrue(first(body.root_block_device).encrypted))
      .map(({ address }) => `${address} has a root volume that is not encrypted`)
  ],

  'data volumes cannot be destroyed by terraform': ({ all }) =>
    all('aws_ebs_volume')
      .filter(({ body }) => !isTrue(first(body.lifecycle).prevent_destroy))
      .map(({ address }) => `${address} has no prevent_destroy`),

  'the bucket is private': ({ all }) => {
    const switches = ['block_public_acls', 'block_public_policy', 'ignore_public_acls', 'restrict_public_buckets']
    const blocks = all('aws_s3_bucket_public_access_block')
    return all('aws_s3_bucket')
      .filter(({ address }) => {
        const block = blocks.find(({ body }) => body.bucket === `\${${address}.id}`)
        return !switches.every((name) => isTrue(block?.body[name]))
      })
      .map(({ address }) => `${address} can be made public`)
  },

  'no secret is in the state or in the user data': ({ module, sources }) => [
    ...module.resources
      .filter(({ kind }) => /^(aws_secretsmanager_secret_version|random_|tls_)|_password$/.test(kind))
      .map(({ address }) => `${address} keeps a secret in the state`),
    ...[...module.variables, ...module.outputs]
      .filter(({ name }) => /password|private_key|token/.test(name))
      .map(({ file, name }) => `${file}: ${name} would be kept in the state`),
    ...[
      ...(sources.get('user-data.sh.tftpl') ?? '').matchAll(/(?<!\$)\$\{(\w*(?:password|private_key|token)\w*)\}/g)
    ].map(([, name]) => `user-data.sh.tftpl contains ${name}`)
  ],

  'every variable is described and checked': ({ module }) =>
    module.variables.flatMap(({ file, name, body }) => [
      ...(body.description ? [] : [`${file}: ${name} has no description`]),
      ...(body.type ? [] : [`${file}: ${name} has no type`]),
      ...(body.validation || body.type === '${bool}' ? [] : [`${file}: ${name} has no validation`])
    ]),

  'every output is described': ({ module }) =>
    module.outputs
      .filter(({ body }) => !body.description)
      .map(({ file, name }) => `${file}: the output ${name} has no description`)
}

/** Actions that AWS can only allow for all resources ("*"). */
const unscoped = /^(ssm:UpdateInstanceInformation|ssmmessages:\w+)$/

async function roleFaults({ all }) {
  const attached = all('aws_iam_role_policy_attachment').map(
    ({ address }) => `${address} grants more than the nodes need`
  )
  const policies = await Promise.all(
    all('aws_iam_role_policy').map(async ({ address, body }) => {
      const policy = await jsonArgument(body.policy)
      if (policy === undefined) return [`${address}: its policy is not written with jsonencode`]
      return policy.Statement.flatMap(({ Action: actions, Resource: resources }) => [
        ...[actions]
          .flat()
          .filter((action) => action.includes('*'))
          .map((action) => `${address} allows ${action}`),
        ...([resources].flat().includes('*') ? [actions].flat() : [])
          .filter((action) => !unscoped.test(action))
          .map((action) => `${address} allows ${action} on every resource`)
      ])
    })
  )
  return [...attached, ...policies.flat()]
}

/** All violations in a parsed module. */
export async function ruleFaults(module) {
  const all = (kind) => module.resources.filter((resource) => resource.kind === kind)
  const context = { module, all, sources: module.sources }
  const faults = Object.entries(rules).flatMap(([title, rule]) => rule(context).map((fault) => `${title}: ${fault}`))
  return [...faults, ...(await roleFaults(context)).map((fault) => `the role allows what the nodes need: ${fault}`)]
}
