# Every IAM resource that s3d supports.

locals {
  read = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = ["s3:GetObject"], Resource = "arn:aws:s3:::tofu-one/*" }]
  })
}

resource "aws_iam_policy" "all" {
  for_each    = toset(["read", "shared", "boundary"])
  name        = "tofu-${each.key}"
  path        = "/teams/"
  description = "Reads one bucket"
  policy      = local.read
  tags        = { team = "web" }
}

resource "aws_iam_user" "ann" {
  name                 = "tofu-ann"
  path                 = "/teams/"
  permissions_boundary = aws_iam_policy.all["boundary"].arn
  tags                 = { team = "web" }
}

resource "aws_iam_user" "ben" { name = "tofu-ben" }

resource "aws_iam_user_login_profile" "all" {
  for_each                = { ann = aws_iam_user.ann.name, ben = aws_iam_user.ben.name }
  user                    = each.value
  password_reset_required = each.key == "ann"
}

resource "aws_iam_access_key" "ann" {
  for_each = toset(["Active", "Inactive"])
  user     = aws_iam_user.ann.name
  status   = each.key
}

resource "aws_iam_group" "web" {
  name = "tofu-web"
  path = "/teams/"
}

resource "aws_iam_group" "guests" { name = "tofu-guests" }

resource "aws_iam_group_membership" "web" {
  name  = "web"
  group = aws_iam_group.web.name
  users = [aws_iam_user.ann.name, aws_iam_user.ben.name]
}

resource "aws_iam_user_group_membership" "ben" {
  user   = aws_iam_user.ben.name
  groups = [aws_iam_group.guests.name]
}

resource "aws_iam_openid_connect_provider" "ci" {
  url             = "https://localhost/tofu-ci"
  client_id_list  = ["s3d", "builds"]
  thumbprint_list = ["0123456789abcdef0123456789abcdef01234567"]
  tags            = { team = "web" }
}

resource "aws_iam_role" "ci" {
  name                 = "tofu-ci"
  path                 = "/teams/"
  description          = "Builds"
  max_session_duration = 7200
  permissions_boundary = aws_iam_policy.all["boundary"].arn
  tags                 = { team = "web" }
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRoleWithWebIdentity"
      Principal = { Federated = aws_iam_openid_connect_provider.ci.arn }
      Condition = { StringEquals = { "localhost/tofu-ci:sub" = "main" } }
    }]
  })
}

resource "aws_iam_policy_attachment" "shared" {
  name       = "shared"
  policy_arn = aws_iam_policy.all["shared"].arn
  users      = [aws_iam_user.ben.name]
  groups     = [aws_iam_group.guests.name]
}

resource "aws_iam_user_policy" "ann" {
  user   = aws_iam_user.ann.name
  policy = local.read
}

resource "aws_iam_user_policies_exclusive" "ann" {
  user_name    = aws_iam_user.ann.name
  policy_names = [aws_iam_user_policy.ann.name]
}

resource "aws_iam_user_policy_attachment" "ann" {
  user       = aws_iam_user.ann.name
  policy_arn = aws_iam_policy.all["read"].arn
}

resource "aws_iam_user_policy_attachments_exclusive" "ann" {
  user_name   = aws_iam_user.ann.name
  policy_arns = [aws_iam_user_policy_attachment.ann.policy_arn]
}

resource "aws_iam_group_policy" "web" {
  group  = aws_iam_group.web.name
  policy = local.read
}

resource "aws_iam_group_policies_exclusive" "web" {
  group_name   = aws_iam_group.web.name
  policy_names = [aws_iam_group_policy.web.name]
}

resource "aws_iam_group_policy_attachment" "web" {
  group      = aws_iam_group.web.name
  policy_arn = aws_iam_policy.all["read"].arn
}

resource "aws_iam_group_policy_attachments_exclusive" "web" {
  group_name  = aws_iam_group.web.name
  policy_arns = [aws_iam_group_policy_attachment.web.policy_arn]
}

resource "aws_iam_role_policy" "ci" {
  role   = aws_iam_role.ci.name
  policy = local.read
}

resource "aws_iam_role_policies_exclusive" "ci" {
  role_name    = aws_iam_role.ci.name
  policy_names = [aws_iam_role_policy.ci.name]
}

resource "aws_iam_role_policy_attachment" "ci" {
  role       = aws_iam_role.ci.name
  policy_arn = aws_iam_policy.all["read"].arn
}

resource "aws_iam_role_policy_attachments_exclusive" "ci" {
  role_name   = aws_iam_role.ci.name
  policy_arns = [aws_iam_role_policy_attachment.ci.policy_arn]
}

resource "aws_iam_instance_profile" "ci" {
  name = "ci"
  role = aws_iam_role.ci.name
  tags = { team = "build" }
}
