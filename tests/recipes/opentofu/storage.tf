# The settings that say how objects are kept, and some objects.

resource "aws_s3_bucket_versioning" "all" {
  for_each = { one = "Enabled", two = "Enabled", three = "Enabled", logs = "Suspended" }
  bucket   = local.bucket[each.key]
  versioning_configuration {
    status     = each.value
    mfa_delete = each.key == "two" ? "Disabled" : null
  }
}

resource "aws_s3_bucket_object_lock_configuration" "days" {
  bucket = local.bucket.three
  rule {
    default_retention {
      mode = "GOVERNANCE"
      days = 1
    }
  }
}

resource "aws_s3_bucket" "vault" {
  bucket              = "tofu-vault"
  object_lock_enabled = true
}

resource "aws_s3_bucket_object_lock_configuration" "years" {
  bucket = aws_s3_bucket.vault.id
  rule {
    default_retention {
      mode  = "COMPLIANCE"
      years = 1
    }
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "s3" {
  for_each = { one = ["SSE-C"], two = ["NONE"], logs = null }
  bucket   = local.bucket[each.key]
  rule {
    apply_server_side_encryption_by_default { sse_algorithm = "AES256" }
    blocked_encryption_types = each.value
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "kms" {
  bucket = local.bucket.three
  rule {
    apply_server_side_encryption_by_default {
      sse_algorithm     = "aws:kms"
      kms_master_key_id = "alias/aws/s3"
    }
    bucket_key_enabled = true
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "block" {
  bucket = aws_s3_bucket.vault.id
  rule { blocked_encryption_types = ["SSE-C"] }
}

resource "aws_s3_bucket_lifecycle_configuration" "filters" {
  bucket = local.bucket.one
  rule {
    id     = "all"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload { days_after_initiation = 7 }
    expiration { expired_object_delete_marker = true }
  }
  rule {
    id     = "no-filter"
    status = "Disabled"
    expiration { date = "2100-01-01T00:00:00Z" }
  }
  rule {
    id     = "tag"
    status = "Enabled"
    filter {
      tag {
        key   = "kind"
        value = "draft"
      }
    }
    noncurrent_version_expiration {
      noncurrent_days           = 30
      newer_noncurrent_versions = 2
    }
  }
  rule {
    id     = "size"
    status = "Enabled"
    filter { object_size_greater_than = 1000 }
    transition { storage_class = "INTELLIGENT_TIERING" }
  }
  rule {
    id     = "one-tag"
    status = "Enabled"
    filter {
      and { tags = { a = "1" } }
    }
    expiration { days = 30 }
  }
  rule {
    id     = "and"
    status = "Enabled"
    filter {
      and {
        prefix                   = "logs/"
        tags                     = { a = "1", b = "2" }
        object_size_greater_than = 10
        object_size_less_than    = 1000
      }
    }
    transition {
      days          = 30
      storage_class = "STANDARD_IA"
    }
    transition {
      days          = 60
      storage_class = "GLACIER"
    }
    noncurrent_version_transition {
      noncurrent_days = 7
      storage_class   = "GLACIER"
    }
    expiration { days = 90 }
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "tier" {
  bucket                                 = aws_s3_object.old.bucket
  transition_default_minimum_object_size = "varies_by_storage_class"
  rule {
    id     = "archive"
    status = "Enabled"
    filter { prefix = "old/" }
    transition {
      date          = "2020-01-01T00:00:00Z"
      storage_class = "GLACIER"
    }
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "older_form" {
  bucket = local.bucket.three
  rule {
    id     = "prefix"
    status = "Enabled"
    prefix = "tmp/"
    expiration { days = 1 }
  }
}

resource "aws_s3_object" "old" {
  bucket  = aws_s3_bucket_versioning.all["two"].bucket
  key     = "old/note"
  content = "from the tier"
}

resource "aws_s3_object" "page" {
  bucket                 = aws_s3_bucket_versioning.all["one"].bucket
  key                    = "a page.html"
  content                = "<p>Hello</p>"
  acl                    = "public-read"
  cache_control          = "max-age=60"
  content_disposition    = "inline"
  content_language       = "en"
  content_type           = "text/html"
  checksum_algorithm     = "SHA256"
  server_side_encryption = "AES256"
  storage_class          = "STANDARD_IA"
  website_redirect       = "/index.html"
  metadata               = { author = "ann" }
  tags                   = { kind = "page" }
}

resource "aws_s3_object" "locked" {
  bucket                        = aws_s3_bucket_server_side_encryption_configuration.kms.bucket
  key                           = "locked"
  content                       = "kept"
  force_destroy                 = true
  object_lock_legal_hold_status = "ON"
  object_lock_mode              = "GOVERNANCE"
  object_lock_retain_until_date = "2100-01-01T00:00:00Z"
}

resource "aws_s3_object_copy" "note" {
  bucket = aws_s3_bucket_versioning.all["one"].bucket
  key    = "copy"
  source = "${aws_s3_object.old.bucket}/${aws_s3_object.old.key}"
}
