# SPDX-License-Identifier: Apache-2.0
# Storage: images in ECR, logs in S3; buckets.tf and efs.tf have the blobs. The cluster itself creates the disks
# of the brokers and the store (k8s/overlays/eks/storage.yaml).

resource "aws_ecr_repository" "this" {
  for_each = toset(["millrace-api", "millrace-worker", "millrace-worker-image", "millrace-worker-python"])

  name                 = "${var.name}/${each.key}"
  image_tag_mutability = "IMMUTABLE"
  force_delete         = true # the images can be rebuilt

  image_scanning_configuration {
    scan_on_push = true
  }
}

# For copies.sh. The tags move, as they do on Docker Hub.
resource "aws_ecr_repository" "copy" {
  for_each = toset(["alloy", "rabbitmq", "redis"])

  name                 = "${var.name}/${each.key}"
  image_tag_mutability = "MUTABLE"
  force_delete         = true

  image_scanning_configuration {
    scan_on_push = true
  }
}

# Tagged images never expire: ECR cannot know which of them a cluster needs for its next node, and production may be any number
# of builds behind. ECR also keeps the untagged parts of a tagged image, such as its SBOM.
resource "aws_ecr_lifecycle_policy" "this" {
  for_each = merge(aws_ecr_repository.this, aws_ecr_repository.copy)

  repository = each.value.name
  policy = jsonencode({
    rules = [{
      rulePriority = 1
      description  = "replaced copies, and the parts of deleted images"
      selection    = { tagStatus = "untagged", countType = "sinceImagePushed", countUnit = "days", countNumber = 14 }
      action       = { type = "expire" }
    }]
  })
}

# The name has a random suffix, so a bucket left from an earlier cluster causes no conflict.
resource "aws_s3_bucket" "logs" {
  bucket_prefix = "${var.name}-logs-"
  force_destroy = true # deploy/down decides whether to delete it
}

resource "aws_s3_bucket_public_access_block" "logs" {
  bucket                  = aws_s3_bucket.logs.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_server_side_encryption_configuration" "logs" {
  bucket = aws_s3_bucket.logs.id

  rule {
    apply_server_side_encryption_by_default {
      sse_algorithm = "AES256"
    }
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "logs" {
  bucket = aws_s3_bucket.logs.id

  rule {
    id     = "expire"
    status = "Enabled"
    filter {}
    expiration {
      days = var.log_days + 7 # removes what Loki's own retention missed
    }
    abort_incomplete_multipart_upload {
      days_after_initiation = 1
    }
  }
}

resource "aws_s3_bucket_policy" "logs" {
  bucket     = aws_s3_bucket.logs.id
  policy     = local.tls_only["logs"]
  depends_on = [aws_s3_bucket_public_access_block.logs]
}
