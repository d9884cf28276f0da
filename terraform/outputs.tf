output "nodes" {
  description = "The nodes by name: instance, volume and addresses."
  value = {
    for name, node in local.nodes : name => {
      instance_id = aws_instance.node[name].id
      volume_id   = aws_ebs_volume.data[name].id
      zone        = aws_ebs_volume.data[name].availability_zone
      private_ip  = node.private_ip
      public_ip   = var.public_access ? aws_eip.node[name].public_ip : null
    }
  }
}

output "client_endpoints" {
  description = "Addresses for clients. Each node takes reads and writes."
  value = [
    for name, node in local.nodes : "${var.public_access ? aws_eip.node[name].public_ip : node.private_ip}:${var.client_port}"
  ]
}

output "metrics_targets" {
  description = "Targets for a Prometheus in metrics_cidrs."
  value       = [for node in local.nodes : "${node.private_ip}:9080"]
}

output "leader_public_ip" {
  description = "Public address of node1, which leads first. Every node takes writes and hands them to the current leader. Null without public_access."
  value       = var.public_access ? aws_eip.node["node1"].public_ip : null
}

output "security_group_id" {
  description = "Security group of the nodes."
  value       = aws_security_group.node.id
}

output "secret_arn" {
  description = "Secret with the password and the certificates: a JSON object with password, ca, cert and key."
  value       = aws_secretsmanager_secret.node.arn
}

output "authority_secret_arn" {
  description = "Secret with the certificate authority: a JSON object with cert and key. The nodes cannot read it."
  value       = aws_secretsmanager_secret.authority.arn
}

output "backup_bucket" {
  description = "Bucket that holds the archive."
  value       = aws_s3_bucket.backup.id
}

output "archive_url" {
  description = "URL of the archive, for \"varve backups\" and \"varve restore\"."
  value       = local.archive_url
}

output "outdated_nodes" {
  description = "Nodes that were made from older settings. \"deploy.sh apply --replace-nodes\" replaces them one by one."
  value = [
    for name, node in aws_instance.node : name
    if node.user_data != local.user_data[name] || node.instance_type != local.instance_type || node.ami != coalesce(var.ami_id, node.ami)
  ]
}

output "settings" {
  description = "What deploy.sh needs to know of the variables."
  value = {
    name        = var.name
    region      = data.aws_region.current.region
    client_port = var.client_port
    tls         = var.tls
  }
}

output "cli_config" {
  description = "Commands that connect the varve command line to the cluster."
  value = join("\n", concat(
    [
      "varve config set host ${var.public_access ? aws_eip.node["node1"].public_ip : local.nodes.node1.private_ip}",
      "varve config set port ${var.client_port}",
      "varve config set user default",
      "export VARVE_PASSWORD=\"$(aws secretsmanager get-secret-value --region ${data.aws_region.current.region} --secret-id ${aws_secretsmanager_secret.node.arn} --query SecretString --output text | node -p 'JSON.parse(fs.readFileSync(0)).password')\""
    ],
    var.tls ? [
      "aws secretsmanager get-secret-value --region ${data.aws_region.current.region} --secret-id ${aws_secretsmanager_secret.node.arn} --query SecretString --output text | node -p 'JSON.parse(fs.readFileSync(0)).ca' > varve-ca.pem",
      "varve cluster status --ca varve-ca.pem"
    ] : ["varve cluster status"]
  ))
}
