# The nodes, and the volumes that hold their data.

locals {
  node_names = ["node1", "node2", "node3"]

  default_types = var.trial ? { arm64 = "t4g.small", x64 = "t3.small" } : { arm64 = "m7g.large", x64 = "m7i.large" }
  instance_type = coalesce(var.instance_type, local.default_types[var.architecture])
  processor     = var.architecture == "arm64" ? "arm64" : "x86_64"

  # Each node has address number 10 of its subnet, because AWS reserves the first four addresses and the last one. Nodes
  # that share an existing subnet have the following numbers.
  nodes = {
    for i, name in local.node_names : name => {
      id          = i + 1
      subnet_cidr = cidrsubnet(var.vpc_cidr, 4, i)
      private_ip = (
        local.owns_vpc ? cidrhost(cidrsubnet(var.vpc_cidr, 4, i), 10) :
        var.private_ips != null ? var.private_ips[i] :
        cidrhost(data.aws_subnet.existing[name].cidr_block, 10 + floor(i / length(var.subnet_ids)))
      )
    }
  }

  # The secret with the key does not belong to this module, because it has to outlive the cluster like the volumes and the
  # backups. Without it, nothing is added to the user data, so existing nodes stay current.
  key_secret_arn = nonsensitive(var.storage_key_secret_arn)
  key_variable   = local.key_secret_arn == null ? "" : "\nVARVE_KEY_SECRET_ARN=${local.key_secret_arn}"
  key_setting    = local.key_secret_arn == null ? "" : ", encryption_key_file: /run/varve-secrets/storage.key"

  # The settings become environment variables of the service. They are quoted for systemd, and pass the shell in base64,
  # so neither interprets them. Without settings, nothing is added to the user data.
  settings_file = join("", [
    for key, value in var.settings :
    "VARVE_${upper(replace(key, ".", "_"))}=\"${replace(value, "/[\\\\\"$`]/", "\\$0")}\"\n"
  ])
  settings_step = length(var.settings) == 0 ? "" : join("\n", [
    "",
    "echo '${base64encode(local.settings_file)}' | base64 --decode >/etc/varve/settings.env",
    "printf '[Service]\\nEnvironmentFile=/etc/varve/settings.env\\n' >/etc/systemd/system/varve.service.d/settings.conf"
  ])

  user_data = {
    for name, node in local.nodes : name => templatefile("${path.module}/user-data.sh.tftpl", {
      cluster         = var.name
      node_id         = node.id
      role            = node.id == 1 ? "leader" : "follower"
      private_ip      = node.private_ip
      advertised_ip   = var.public_access ? aws_eip.node[name].public_ip : node.private_ip
      peers           = jsonencode([for peer in local.nodes : { host = peer.private_ip, port = var.peer_port } if peer.id != node.id])
      client_port     = var.client_port
      cluster_port    = var.cluster_port
      peer_port       = var.peer_port
      http_host       = length(var.metrics_cidrs) > 0 ? "0.0.0.0" : "127.0.0.1"
      insecure        = !var.tls
      log_level       = var.log_level
      backup_hours    = var.backup_hours
      backup_keep     = var.backup_keep
      archive_hours   = var.backup_hours * var.backup_keep
      archive_url     = local.archive_url
      volume_id       = aws_ebs_volume.data[name].id
      volume_record   = "s3://${aws_s3_bucket.backup.id}/volumes/${aws_ebs_volume.data[name].id}"
      secret_arn      = aws_secretsmanager_secret.node.arn
      key_variable    = local.key_variable
      key_setting     = local.key_setting
      settings_step   = local.settings_step
      artefact_url    = "s3://${aws_s3_bucket.artefact.id}/${aws_s3_object.artefact.key}"
      artefact_sha256 = local.artefact_sha256
    })
  }
}

data "aws_ssm_parameter" "image" {
  count = var.ami_id == null ? 1 : 0

  name = "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-${local.processor}"
}

data "aws_ec2_instance_type" "node" {
  instance_type = local.instance_type

  lifecycle {
    postcondition {
      condition     = contains(self.supported_architectures, local.processor)
      error_message = "The instance type ${local.instance_type} has no ${var.architecture} processor. Change instance_type or architecture."
    }

    # A node finds its volume by the serial number of an NVMe device.
    postcondition {
      condition     = self.ebs_nvme_support != "unsupported"
      error_message = "The instance type ${local.instance_type} does not attach volumes by NVMe. Choose a Nitro type, such as m7g.large or m7i.large."
    }
  }
}

resource "aws_instance" "node" {
  for_each = local.nodes

  ami                  = var.ami_id != null ? var.ami_id : data.aws_ssm_parameter.image[0].insecure_value
  instance_type        = data.aws_ec2_instance_type.node.instance_type
  iam_instance_profile = aws_iam_instance_profile.node.name
  ebs_optimized        = true
  user_data            = local.user_data[each.key]

  subnet_id              = local.subnets[each.key].id
  private_ip             = each.value.private_ip
  vpc_security_group_ids = [aws_security_group.node.id]

  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }

  root_block_device {
    volume_type = "gp3"
    volume_size = 16
    encrypted   = true
  }

  tags = { Name = "${var.name}-${each.key}" }

  # A plain apply does not change running nodes, because it would restart all three at once. The output outdated_nodes
  # lists the nodes with older settings, and "deploy.sh apply --replace-nodes" replaces them one by one.
  lifecycle {
    ignore_changes = [ami, instance_type, user_data]

    precondition {
      condition     = contains(local.offered_zones, local.subnets[each.key].availability_zone)
      error_message = "The zone of ${each.key} has no instances of the type ${local.instance_type}. They are in: ${join(", ", local.offered_zones)}."
    }

    precondition {
      condition = (
        cidrhost("${each.value.private_ip}/${split("/", local.subnets[each.key].cidr_block)[1]}", 0) == cidrhost(local.subnets[each.key].cidr_block, 0) &&
        !contains([for number in [0, 1, 2, 3, -1] : cidrhost(local.subnets[each.key].cidr_block, number)], each.value.private_ip)
      )
      error_message = "The address of ${each.key} must be in ${local.subnets[each.key].cidr_block}, where AWS reserves the first four and the last one. Change private_ips."
    }
  }

  # The first boot needs these permissions and connections.
  depends_on = [
    aws_iam_role_policy.node,
    aws_route_table_association.node,
    aws_vpc_endpoint.interface,
    aws_vpc_endpoint.s3,
    aws_vpc_security_group_egress_rule.aws,
    aws_vpc_security_group_egress_rule.endpoint,
    aws_vpc_security_group_egress_rule.s3,
    aws_vpc_security_group_ingress_rule.endpoint
  ]
}

resource "aws_ebs_volume" "data" {
  for_each = local.nodes

  availability_zone = element(local.zones, each.value.id - 1)
  type              = "gp3"
  size              = var.volume_size
  iops              = var.volume_iops
  throughput        = var.volume_throughput
  encrypted         = true
  kms_key_id        = var.kms_key_arn

  tags = { Name = "${var.name}-${each.key}-data" }

  # A volume cannot move, so it decides the zone of its node, even if the default zones change.
  lifecycle {
    prevent_destroy = true
    ignore_changes  = [availability_zone]

    postcondition {
      condition     = (var.zones == null && local.owns_vpc) || self.availability_zone == element(local.zones, each.value.id - 1)
      error_message = "The volume of ${each.key} is in ${self.availability_zone} and cannot move. Name that zone for it in the variable zones, or a subnet of that zone in subnet_ids."
    }
  }
}

resource "aws_volume_attachment" "data" {
  for_each = local.nodes

  device_name = "/dev/sdf"
  instance_id = aws_instance.node[each.key].id
  volume_id   = aws_ebs_volume.data[each.key].id

  # Lets varve close its files before the volume is detached.
  stop_instance_before_detaching = true
}
