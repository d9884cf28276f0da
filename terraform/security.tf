# The connections that are allowed. The SSH port of the nodes is closed, because deploy.sh connects through SSM.

resource "aws_security_group" "node" {
  name_prefix = "${var.name}-node-"
  description = "Nodes of the varve cluster ${var.name}"
  vpc_id      = local.vpc_id

  tags = { Name = "${var.name}-node" }

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_vpc_security_group_ingress_rule" "client" {
  for_each = toset(var.client_cidrs)

  security_group_id = aws_security_group.node.id
  description       = "Clients"
  cidr_ipv4         = each.key
  ip_protocol       = "tcp"
  from_port         = var.client_port
  to_port           = var.client_port
}

resource "aws_vpc_security_group_ingress_rule" "cluster_client" {
  for_each = toset(var.client_cidrs)

  security_group_id = aws_security_group.node.id
  description       = "Clients of Redis Cluster"
  cidr_ipv4         = each.key
  ip_protocol       = "tcp"
  from_port         = var.cluster_port
  to_port           = var.cluster_port
}

resource "aws_vpc_security_group_ingress_rule" "metrics" {
  for_each = toset(var.metrics_cidrs)

  security_group_id = aws_security_group.node.id
  description       = "Prometheus"
  cidr_ipv4         = each.key
  ip_protocol       = "tcp"
  from_port         = 9080
  to_port           = 9080
}

resource "aws_vpc_security_group_ingress_rule" "peer" {
  security_group_id            = aws_security_group.node.id
  description                  = "Other nodes"
  referenced_security_group_id = aws_security_group.node.id
  ip_protocol                  = "tcp"
  from_port                    = var.peer_port
  to_port                      = var.peer_port
}

resource "aws_vpc_security_group_egress_rule" "peer" {
  security_group_id            = aws_security_group.node.id
  description                  = "Other nodes"
  referenced_security_group_id = aws_security_group.node.id
  ip_protocol                  = "tcp"
  from_port                    = var.peer_port
  to_port                      = var.peer_port
}

# On a follower, commands such as "varve-admin user add" connect to the leader.
resource "aws_vpc_security_group_ingress_rule" "admin" {
  security_group_id            = aws_security_group.node.id
  description                  = "The command line of the nodes"
  referenced_security_group_id = aws_security_group.node.id
  ip_protocol                  = "tcp"
  from_port                    = var.client_port
  to_port                      = var.client_port
}

resource "aws_vpc_security_group_egress_rule" "admin" {
  security_group_id            = aws_security_group.node.id
  description                  = "The command line of the nodes"
  referenced_security_group_id = aws_security_group.node.id
  ip_protocol                  = "tcp"
  from_port                    = var.client_port
  to_port                      = var.client_port
}

resource "aws_vpc_security_group_egress_rule" "endpoint" {
  count = local.owns_vpc ? 1 : 0

  security_group_id            = aws_security_group.node.id
  description                  = "SSM and Secrets Manager"
  referenced_security_group_id = aws_security_group.endpoint[0].id
  ip_protocol                  = "tcp"
  from_port                    = 443
  to_port                      = 443
}

resource "aws_vpc_security_group_egress_rule" "s3" {
  security_group_id = aws_security_group.node.id
  description       = "S3"
  prefix_list_id    = local.owns_vpc ? aws_vpc_endpoint.s3[0].prefix_list_id : data.aws_ec2_managed_prefix_list.s3[0].id
  ip_protocol       = "tcp"
  from_port         = 443
  to_port           = 443
}

resource "aws_vpc_security_group_egress_rule" "aws" {
  for_each = toset(local.owns_vpc ? [] : var.aws_cidrs)

  security_group_id = aws_security_group.node.id
  description       = "SSM and Secrets Manager, from an existing VPC"
  cidr_ipv4         = each.key
  ip_protocol       = "tcp"
  from_port         = 443
  to_port           = 443
}

resource "aws_security_group" "endpoint" {
  count = local.owns_vpc ? 1 : 0

  name_prefix = "${var.name}-endpoint-"
  description = "Endpoints of AWS services for the varve cluster ${var.name}"
  vpc_id      = local.vpc_id

  tags = { Name = "${var.name}-endpoint" }

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_vpc_security_group_ingress_rule" "endpoint" {
  count = local.owns_vpc ? 1 : 0

  security_group_id            = aws_security_group.endpoint[0].id
  description                  = "Nodes"
  referenced_security_group_id = aws_security_group.node.id
  ip_protocol                  = "tcp"
  from_port                    = 443
  to_port                      = 443
}

# AWS adds a default security group to each VPC, which allows connections between its members. This resource removes all
# of its rules.
resource "aws_default_security_group" "unused" {
  count = local.owns_vpc ? 1 : 0

  vpc_id = local.vpc_id
}
