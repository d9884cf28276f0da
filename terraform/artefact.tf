# The archive with varve and Node.js, in a private bucket from which the nodes download it.

locals {
  artefact = coalesce(var.artefact, "${path.module}/artefact/varve-linux-${var.architecture}.tar.gz")
  # Empty if the file is missing. The precondition below then fails, and its message says how to create the file.
  artefact_sha256 = try(filesha256(local.artefact), "")
}

resource "aws_s3_bucket" "artefact" {
  bucket_prefix = "${var.name}-artefact-"
  force_destroy = true
}

resource "aws_s3_bucket_public_access_block" "artefact" {
  bucket = aws_s3_bucket.artefact.id

  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_object" "artefact" {
  bucket      = aws_s3_bucket.artefact.id
  key         = "varve-linux-${var.architecture}.tar.gz"
  source      = local.artefact
  source_hash = local.artefact_sha256

  # An object takes only ten tags, and other resources 50. Its bucket has the tags.
  override_provider {
    default_tags {
      tags = {}
    }
  }

  lifecycle {
    precondition {
      condition     = local.artefact_sha256 != ""
      error_message = "There is no file ${local.artefact}. Make it with: node scripts/artefact.mjs --arch=${var.architecture}"
    }
  }
}
