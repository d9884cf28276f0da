# The permissions of the nodes: they may download the artefact, read their secrets, write the archive, and accept
# sessions through SSM.

data "aws_partition" "current" {}

resource "aws_iam_role" "node" {
  name_prefix = "${var.name}-node-"
  description = "Nodes of the varve cluster ${var.name}"

  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "ec2.amazonaws.com" }
      Action    = "sts:AssumeRole"
    }]
  })
}

resource "aws_iam_role_policy" "node" {
  name = "varve"
  role = aws_iam_role.node.id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect   = "Allow"
        Action   = ["s3:GetObject"]
        Resource = [aws_s3_object.artefact.arn]
      },
      {
        Effect   = "Allow"
        Action   = ["secretsmanager:GetSecretValue"]
        Resource = compact([aws_secretsmanager_secret.node.arn, local.key_secret_arn])
      },
      {
        Effect   = "Allow"
        Action   = ["s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"]
        Resource = [aws_s3_bucket.backup.arn, "${aws_s3_bucket.backup.arn}/*"]
      },
      {
        # The calls of the SSM agent. AWS can allow them only for all resources.
        Effect = "Allow"
        Action = [
          "ssm:UpdateInstanceInformation",
          "ssmmessages:CreateControlChannel",
          "ssmmessages:CreateDataChannel",
          "ssmmessages:OpenControlChannel",
          "ssmmessages:OpenDataChannel"
        ]
        Resource = ["*"]
      }
    ]
  })
}

resource "aws_iam_instance_profile" "node" {
  name_prefix = "${var.name}-node-"
  role        = aws_iam_role.node.name
}

# Terraform creates the secrets without values, so that its state contains no password or key. "deploy.sh apply" writes
# the values.

resource "aws_secretsmanager_secret" "node" {
  name_prefix             = "${var.name}-node-"
  description             = "Password and certificate of the varve cluster ${var.name}, read by its nodes"
  recovery_window_in_days = 7
}

resource "aws_secretsmanager_secret" "authority" {
  name_prefix             = "${var.name}-authority-"
  description             = "Key that signs the certificates of the varve cluster ${var.name}; its nodes cannot read it"
  recovery_window_in_days = 7
}
