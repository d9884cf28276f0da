// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are expressions of Terraform
// Mistakes that the checks of the Terraform module must find. Each is inserted into a copy of the module.

/** Each mistake: its title, the file, the text to replace, its replacement, and a pattern for the expected fault. */
export const mistakes = [
  ['a syntax error', 'outputs.tf', 'output "nodes" {', 'output "nodes" ', /outputs\.tf/],
  [
    'the client port open to everybody',
    'security.tf',
    'cidr_ipv4         = each.key',
    'cidr_ipv4         = "0.0.0.0/0"',
    /opens something else/
  ],
  [
    'the metrics open to clients',
    'security.tf',
    'toset(var.metrics_cidrs)',
    'toset(var.client_cidrs)',
    /opens something else/
  ],
  [
    'all ports open to clients',
    'security.tf',
    'to_port           = var.client_port',
    'to_port           = 65535',
    /opens something else/
  ],
  [
    'the peer port open to clients',
    'security.tf',
    'referenced_security_group_id = aws_security_group.node.id\n  ip_protocol                  = "tcp"\n  from_port                    = var.peer_port',
    'cidr_ipv4 = var.vpc_cidr\n  ip_protocol = "tcp"\n  from_port = var.peer_port',
    /opens something else/
  ],
  [
    'SSH between nodes',
    'security.tf',
    'from_port                    = var.peer_port',
    'from_port                    = 22',
    /another port/
  ],
  [
    'a rule inside a group',
    'security.tf',
    'vpc_id      = local.vpc_id\n',
    'vpc_id      = local.vpc_id\n  ingress {\n    protocol  = "tcp"\n    from_port = 22\n    to_port   = 22\n  }\n',
    /has rules inside/
  ],
  [
    'a way out of the own VPC',
    'security.tf',
    'toset(local.owns_vpc ? [] : var.aws_cidrs)',
    'toset(var.aws_cidrs)',
    /addresses outside their groups/
  ],
  ['an SSH key', 'main.tf', '  ebs_optimized ', '  key_name = "me"\n  ebs_optimized ', /has an SSH key/],
  ['version 1 of the metadata service', 'main.tf', '"required"', '"optional"', /without a token/],
  [
    'a public address for every node',
    'main.tf',
    '  ebs_optimized ',
    '  associate_public_ip_address = true\n  ebs_optimized ',
    /takes a public address/
  ],
  [
    'a way to the internet without public_access',
    'network.tf',
    'count = var.public_access && local.owns_vpc ? 1 : 0',
    'count = 1',
    /does not depend on var\.public_access/
  ],
  [
    'a data volume that is not encrypted',
    'main.tf',
    'encrypted         = true',
    'encrypted         = false',
    /aws_ebs_volume\.data is not encrypted/
  ],
  ['a root volume that is not encrypted', 'main.tf', '    encrypted   = true\n', '', /volume that is not encrypted/],
  [
    'data volumes that terraform destroys',
    'main.tf',
    'prevent_destroy = true',
    'prevent_destroy = false',
    /no prevent_destroy/
  ],
  [
    'a role that may do everything',
    'access.tf',
    '"secretsmanager:GetSecretValue"',
    '"secretsmanager:*"',
    /allows secretsmanager:\*/
  ],
  [
    'a role that reads every secret',
    'access.tf',
    'Resource = compact([aws_secretsmanager_secret.node.arn, local.key_secret_arn])',
    'Resource = ["*"]',
    /GetSecretValue on every resource/
  ],
  [
    'a password in the state',
    'access.tf',
    'resource "aws_secretsmanager_secret" "authority"',
    'resource "aws_secretsmanager_secret_version" "node" {\n  secret_id     = aws_secretsmanager_secret.node.id\n  secret_string = "x"\n}\n\nresource "aws_secretsmanager_secret" "authority"',
    /keeps a secret in the state/
  ],
  [
    'a password in the user data',
    'user-data.sh.tftpl',
    'END\nca=()',
    "auth_password: '${admin_password}'\nEND\nca=()",
    /contains admin_password/
  ],
  [
    'a public bucket',
    'artefact.tf',
    'restrict_public_buckets = true',
    'restrict_public_buckets = false',
    /can be made public/
  ],
  [
    'a variable without a check',
    'variables.tf',
    '  validation {\n    condition     = contains(["debug"',
    '  x {\n    condition     = contains(["debug"',
    /log_level has no validation/
  ]
]

/** The sources with one mistake in them. */
export function withMistake(sources, [what, file, before, after]) {
  const text = sources.get(file)
  if (!text?.includes(before))
    throw new Error(`The mistake "${what}" no longer fits ${file}: it has no ${JSON.stringify(before)}.`)
  return new Map(sources).set(
    file,
    text.replace(before, () => after)
  )
}
