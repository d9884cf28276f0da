# The bucket to which the leader uploads the archive, and in which the nodes record the volumes that they have formatted.
# "deploy.sh destroy" keeps the resources that are named "backup".

locals {
  archive_url = "s3://${aws_s3_bucket.backup.id}/archive"
}

resource "aws_s3_bucket" "backup" {
  bucket_prefix = "${var.name}-backup-"

  lifecycle {
    prevent_destroy = true
  }
}

resource "aws_s3_bucket_public_access_block" "backup" {
  bucket = aws_s3_bucket.backup.id

  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

# The nodes cannot delete versions, so what a node deletes or overwrites can be recovered for 14 days.
resource "aws_s3_bucket_versioning" "backup" {
  bucket = aws_s3_bucket.backup.id

  versioning_configuration {
    status = "Enabled"
  }
}

# No rule may expire current objects: the newest base backup can need a table of any age. The leader removes what is old.
resource "aws_s3_bucket_lifecycle_configuration" "backup" {
  bucket = aws_s3_bucket_versioning.backup.bucket

  rule {
    id     = "removed-backups"
    status = "Enabled"

    filter {}

    noncurrent_version_expiration {
      noncurrent_days = 14
    }

    # Each pruned object leaves a delete marker, which S3 can remove only after its old version has expired. The nodes
    # begin their listings after these markers.
    expiration {
      expired_object_delete_marker = true
    }

    abort_incomplete_multipart_upload {
      days_after_initiation = 1
    }
  }
}
