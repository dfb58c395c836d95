# The settings that say who has access to a bucket, and where its logs and events go.

resource "aws_s3_bucket" "all" {
  for_each            = toset(["one", "two", "three", "logs"])
  bucket              = "tofu-${each.key}"
  force_destroy       = true
  object_lock_enabled = each.key == "three"
  tags                = { name = each.key, empty = "" }
}

locals {
  bucket = { for name, bucket in aws_s3_bucket.all : name => bucket.id }
}

data "aws_canonical_user_id" "own" {}

resource "aws_s3_bucket_ownership_controls" "all" {
  for_each = { one = "BucketOwnerPreferred", two = "ObjectWriter", three = "BucketOwnerEnforced" }
  bucket   = local.bucket[each.key]
  rule { object_ownership = each.value }
}

resource "aws_s3_bucket_public_access_block" "all" {
  for_each                = { one = false, three = true }
  bucket                  = local.bucket[each.key]
  block_public_acls       = each.value
  block_public_policy     = each.value
  ignore_public_acls      = each.value
  restrict_public_buckets = each.value
}

resource "aws_s3_bucket_acl" "canned" {
  bucket = local.bucket.one
  acl    = "public-read"
}

resource "aws_s3_bucket_acl" "grants" {
  bucket = local.bucket.two
  access_control_policy {
    owner { id = data.aws_canonical_user_id.own.id }
    grant {
      permission = "FULL_CONTROL"
      grantee {
        type = "CanonicalUser"
        id   = data.aws_canonical_user_id.own.id
      }
    }
    grant {
      permission = "READ_ACP"
      grantee {
        type = "Group"
        uri  = "http://acs.amazonaws.com/groups/s3/LogDelivery"
      }
    }
  }
}

resource "aws_s3_bucket_policy" "logs" {
  bucket = local.bucket.logs
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "logging.s3.amazonaws.com" }
      Action    = ["s3:PutObject"]
      Resource  = "arn:aws:s3:::${local.bucket.logs}/*"
    }]
  })
}

resource "aws_s3_bucket_logging" "plain" {
  bucket        = local.bucket.one
  target_bucket = aws_s3_bucket_policy.logs.bucket
  target_prefix = ""
}

resource "aws_s3_bucket_logging" "simple" {
  bucket        = local.bucket.two
  target_bucket = aws_s3_bucket_policy.logs.bucket
  target_prefix = "two/"
  target_object_key_format {
    simple_prefix {}
  }
}

resource "aws_s3_bucket_logging" "partitioned" {
  bucket        = local.bucket.three
  target_bucket = aws_s3_bucket_policy.logs.bucket
  target_prefix = "three/"
  target_object_key_format {
    partitioned_prefix { partition_date_source = "EventTime" }
  }
}

resource "aws_s3_bucket_notification" "one" {
  bucket = local.bucket.one
  queue {
    queue_arn     = "arn:s3d:sqs::tofu:webhook"
    events        = ["s3:ObjectCreated:*"]
    filter_prefix = "in/"
    filter_suffix = ".jpg"
  }
  topic {
    id        = "expired"
    topic_arn = "arn:s3d:sns::tofu:webhook"
    events    = ["s3:LifecycleExpiration:*"]
  }
  lambda_function {
    lambda_function_arn = "arn:s3d:lambda::tofu:webhook"
    events              = ["s3:ObjectRemoved:Delete", "s3:ObjectRemoved:DeleteMarkerCreated"]
    filter_suffix       = ".png"
  }
}

resource "aws_s3_bucket_request_payment_configuration" "one" {
  bucket = local.bucket.one
  payer  = "BucketOwner"
}

resource "aws_s3_bucket_cors_configuration" "one" {
  bucket = local.bucket.one
  cors_rule {
    allowed_methods = ["GET"]
    allowed_origins = ["*"]
  }
  cors_rule {
    id              = "uploads"
    allowed_methods = ["PUT", "POST"]
    allowed_origins = ["https://*.example.com"]
    allowed_headers = ["Content-Type", "x-amz-*"]
    expose_headers  = ["ETag"]
    max_age_seconds = 600
  }
}

resource "aws_s3_bucket_website_configuration" "pages" {
  bucket = local.bucket.one
  index_document { suffix = "index.html" }
  error_document { key = "error.html" }
  routing_rule {
    condition { key_prefix_equals = "old/" }
    redirect { replace_key_prefix_with = "new/" }
  }
  routing_rule {
    condition { http_error_code_returned_equals = "404" }
    redirect {
      host_name          = "example.com"
      protocol           = "https"
      http_redirect_code = "302"
      replace_key_with   = "missing.html"
    }
  }
}

resource "aws_s3_bucket_website_configuration" "redirect" {
  bucket = local.bucket.two
  redirect_all_requests_to { host_name = "example.com" }
}

resource "aws_s3_bucket_website_configuration" "json" {
  bucket = local.bucket.three
  index_document { suffix = "index.html" }
  routing_rules = jsonencode([{ Condition = { KeyPrefixEquals = "a/" }, Redirect = { ReplaceKeyPrefixWith = "" } }])
}
