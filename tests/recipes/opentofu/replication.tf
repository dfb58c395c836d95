# Replication with each form of filter.

locals {
  replicas = "arn:aws:s3:::far-replicas"
}

resource "aws_s3_bucket_replication_configuration" "filters" {
  bucket = aws_s3_bucket_versioning.all["one"].bucket
  role   = "arn:aws:remote:::far"
  rule {
    id       = "all"
    priority = 0
    status   = "Disabled"
    filter {}
    delete_marker_replication { status = "Enabled" }
    destination { bucket = local.replicas }
  }
  rule {
    id       = "tag"
    priority = 1
    status   = "Enabled"
    filter {
      tag {
        key   = "a"
        value = "1"
      }
    }
    delete_marker_replication { status = "Disabled" }
    destination { bucket = local.replicas }
  }
  rule {
    id       = "one-tag"
    priority = 2
    status   = "Enabled"
    filter {
      and { tags = { b = "2" } }
    }
    delete_marker_replication { status = "Disabled" }
    destination { bucket = local.replicas }
  }
  rule {
    id       = "one-prefix"
    priority = 3
    status   = "Enabled"
    filter {
      and { prefix = "a/" }
    }
    delete_marker_replication { status = "Disabled" }
    destination { bucket = local.replicas }
  }
  rule {
    id       = "and"
    priority = 4
    status   = "Enabled"
    filter {
      and {
        prefix = "b/"
        tags   = { a = "1", b = "2" }
      }
    }
    delete_marker_replication { status = "Disabled" }
    destination { bucket = local.replicas }
  }
  rule {
    id       = "options"
    priority = 5
    status   = "Enabled"
    filter { prefix = "c/" }
    delete_marker_replication { status = "Disabled" }
    existing_object_replication { status = "Enabled" }
    source_selection_criteria {
      replica_modifications { status = "Enabled" }
      sse_kms_encrypted_objects { status = "Enabled" }
    }
    destination {
      bucket        = local.replicas
      storage_class = "STANDARD_IA"
      encryption_configuration { replica_kms_key_id = "arn:aws:kms:us-east-1:123456789012:key/far" }
      metrics { status = "Disabled" }
      replication_time {
        status = "Disabled"
        time { minutes = 15 }
      }
    }
  }
}

resource "aws_s3_bucket_replication_configuration" "older_form" {
  bucket = aws_s3_bucket_versioning.all["two"].bucket
  role   = "arn:aws:remote:::far"
  rule {
    status = "Enabled"
    prefix = "shared/"
    destination { bucket = local.replicas }
  }
}
