# SPDX-License-Identifier: Apache-2.0
# The bucket for blobs, and what the gateways may do in S3. A cluster that still uses EFS has the bucket too, empty, so
# that no value of a variable deletes it.

locals {
  blob_prefix = "blobs/"
  data        = [for one in var.data_prefixes : merge(one, { arn = "arn:${local.partition}:s3:::${trimprefix(one.prefix, "s3://")}" })]
  reading     = ["s3:GetObject", "s3:GetObjectVersion"]
  writing     = ["s3:PutObject", "s3:AbortMultipartUpload"]

  gateway_statements = [
    for statement in [
      { Action = ["s3:ListBucket", "s3:ListBucketMultipartUploads"], Resource = [aws_s3_bucket.blobs.arn] },
      {
        Action   = concat(local.reading, local.writing, ["s3:DeleteObject"])
        Resource = ["${aws_s3_bucket.blobs.arn}/${local.blob_prefix}*"]
      },
      # For the whole bucket: without it, S3 answers 403 for a missing object. The gateways limit listings to the prefixes.
      { Action = ["s3:ListBucket"], Resource = distinct([for one in local.data : split("/", one.arn)[0]]) },
      { Action = local.reading, Resource = distinct([for one in local.data : "${one.arn}*"]) },
      { Action = local.writing, Resource = distinct([for one in local.data : "${one.arn}*" if one.access == "write"]) },
      { Action = ["kms:Decrypt"], Resource = distinct(compact([for one in local.data : one.kms_key])) },
      { Action = ["kms:GenerateDataKey"], Resource = distinct(compact([for one in local.data : one.kms_key if one.access == "write"])) },
    ] : merge({ Effect = "Allow" }, statement) if length(statement.Resource) > 0
  ]

  # MILLRACE_BUCKETS_FILE
  buckets_file = [
    for one in var.data_prefixes : merge(
      { prefix = one.prefix, access = one.access, credentials = "container", region = coalesce(one.region, var.region) },
      one.keys == null ? {} : { keys = one.keys },
      one.encryption == "" ? {} : { encryption = one.encryption },
      startswith(one.encryption, "aws:kms") && one.kms_key != "" ? { kms_key = one.kms_key } : {},
    )
  ]
}

resource "aws_s3_bucket" "blobs" {
  bucket_prefix = "${var.name}-blobs-"
  force_destroy = true # deploy/down deletes the blobs with the jobs that they belong to
}

resource "aws_s3_bucket_public_access_block" "blobs" {
  bucket                  = aws_s3_bucket.blobs.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_server_side_encryption_configuration" "blobs" {
  bucket = aws_s3_bucket.blobs.id

  rule {
    apply_server_side_encryption_by_default {
      sse_algorithm = "AES256"
    }
  }
}

# No object expires: only the gateways know which blobs a job still needs.
resource "aws_s3_bucket_lifecycle_configuration" "blobs" {
  bucket = aws_s3_bucket.blobs.id

  rule {
    id     = "abort-incomplete-uploads"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload {
      days_after_initiation = 1
    }
  }
}

# The policy of each bucket refuses requests without TLS.
locals {
  tls_only = {
    for name, arn in { blobs = aws_s3_bucket.blobs.arn, logs = aws_s3_bucket.logs.arn } : name => jsonencode({
      Version = "2012-10-17"
      Statement = [{
        Sid       = "EncryptedConnectionsOnly"
        Effect    = "Deny"
        Action    = "s3:*"
        Principal = "*"
        Resource  = [arn, "${arn}/*"]
        Condition = { Bool = { "aws:SecureTransport" = "false" } }
      }]
    })
  }
}

resource "aws_s3_bucket_policy" "blobs" {
  bucket     = aws_s3_bucket.blobs.id
  policy     = local.tls_only["blobs"]
  depends_on = [aws_s3_bucket_public_access_block.blobs]
}
