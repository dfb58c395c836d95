# Ansible's modules for the features of s3d. ../ansible.ts runs one play at a time, and the first three twice.
- name: Make buckets and their settings
  tags: buckets
  hosts: localhost
  gather_facts: false
  tasks:
    - amazon.aws.s3_bucket: { name: play-plain }
    - amazon.aws.s3_bucket:
        name: play-owned
        object_ownership: BucketOwnerEnforced
        versioning: true
        encryption: AES256
        requester_pays: false
        tags: { team: web }
        public_access: { block_public_acls: true }
        policy:
          Version: '2012-10-17'
          Statement:
            - {
                Effect: Deny,
                Principal: '*',
                Action: 's3:PutObject',
                Resource: 'arn:aws:s3:::play-owned/no/*',
              }
    - amazon.aws.s3_bucket:
        name: play-locked
        object_lock_enabled: true
        object_lock_default_retention: { mode: GOVERNANCE, days: 1 }
    - community.aws.s3_lifecycle: { name: play-plain, expiration_days: 30 }
    - community.aws.s3_lifecycle:
        name: play-owned
        rule_id: old
        prefix: old/
        noncurrent_version_expiration_days: 7
        abort_incomplete_multipart_upload_days: 1
    - community.aws.s3_lifecycle:
        { name: play-owned, rule_id: date, prefix: a/, expiration_date: '2099-01-01T00:00:00.000Z' }
    - community.aws.s3_lifecycle:
        {
          name: play-locked,
          rule_id: size,
          minimum_object_size: 10,
          maximum_object_size: 99,
          expiration_days: 9,
        }
    - community.aws.s3_cors:
        name: play-plain
        state: present
        rules: [{ allowed_origins: ['https://example.com'], allowed_methods: [GET, PUT] }]
    - community.aws.s3_website: { name: play-plain, state: present }
    - community.aws.s3_logging: { name: play-locked, target_bucket: play-plain }
    - community.aws.s3_bucket_notification:
        bucket_name: play-locked
        event_name: new
        queue_arn: arn:s3d:sqs::ansible:webhook
        events: ['s3:ObjectCreated:*']

- name: Store objects, with ACLs on and off
  tags: objects
  hosts: localhost
  gather_facts: false
  tasks:
    - amazon.aws.s3_object: { bucket: '{{ item }}', mode: put, object: text, content: hello, tags: { a: b } }
      loop: &both [play-plain, play-owned]
    - amazon.aws.s3_object: { bucket: '{{ item }}', mode: put, object: film, src: photos/film }
      loop: *both
    - amazon.aws.s3_object: { bucket: '{{ item }}', mode: create, object: folder }
      loop: *both
    - amazon.aws.s3_object:
        { bucket: '{{ item }}', mode: copy, object: copy, copy_src: { bucket: play-plain, object: text } }
      loop: *both
    - community.aws.s3_sync: { bucket: '{{ item }}', file_root: photos }
      loop: *both
    - amazon.aws.s3_object: { bucket: play-owned, mode: get, object: film, dest: copy }

- name: Make identities
  tags: iam
  hosts: localhost
  gather_facts: false
  vars:
    read:
      Version: '2012-10-17'
      Statement: [{ Effect: Allow, Action: 's3:GetObject', Resource: 'arn:aws:s3:::play-owned/*' }]
  tasks:
    - amazon.aws.iam_managed_policy: { name: play-read, policy: '{{ read }}', tags: { a: b } }
    - amazon.aws.iam_user: { name: play-user, state: present, managed_policies: [play-read], tags: { a: b } }
      register: made
    - amazon.aws.iam_group:
        { name: play-group, state: present, users: [play-user], managed_policies: [AmazonS3ReadOnlyAccess] }
    - amazon.aws.iam_role:
        name: play-role
        managed_policies: [play-read]
        assume_role_policy_document:
          Version: '2012-10-17'
          Statement: [{ Effect: Allow, Action: 'sts:AssumeRole', Principal: { AWS: '{{ made.user.arn }}' } }]
    - amazon.aws.iam_instance_profile: { name: play-profile, role: play-role, tags: { a: b } }
    - amazon.aws.iam_policy:
        { iam_type: '{{ item }}', iam_name: 'play-{{ item }}', policy_name: own, policy_json: '{{ read }}' }
      loop: [user, group, role]

- name: Read everything, and run the tasks that report a change each time
  tags: use
  hosts: localhost
  gather_facts: false
  tasks:
    - amazon.aws.s3_bucket: { name: play-owned, acl: private }
    - amazon.aws.s3_bucket_info:
        name: play-owned
        bucket_facts:
          { bucket_acl: true, bucket_location: true, bucket_policy_status: true, bucket_tagging: true }
      register: info
      failed_when: info.buckets[0].bucket_tagging.team != 'web'
    - amazon.aws.s3_object_info: { bucket_name: play-owned }
    - amazon.aws.s3_object_info: { bucket_name: play-owned, object_name: text }
    - amazon.aws.s3_object_info:
        bucket_name: play-owned
        object_name: film
        object_details:
          { object_acl: true, object_tagging: true, object_attributes: true, attributes_list: [ObjectParts] }
    - amazon.aws.s3_object: { bucket: play-owned, mode: list }
      register: info
      failed_when: info.s3_keys != ['cat.jpg', 'copy', 'film', 'folder/', 'text']
    - amazon.aws.s3_object: { bucket: play-owned, mode: geturl, object: text }
      register: link
    - ansible.builtin.uri: { url: '{{ link.url }}', ca_path: ca.pem }
    - amazon.aws.aws_caller_info:
    - amazon.aws.iam_user: { name: play-user, state: present, password: a long password }
    - amazon.aws.iam_managed_policy:
        name: play-read
        policy:
          { Version: '2012-10-17', Statement: [{ Effect: Allow, Action: 's3:ListBucket', Resource: '*' }] }
    - amazon.aws.iam_user_info:
    - amazon.aws.iam_policy_info: { iam_type: group, iam_name: play-group }
    - amazon.aws.iam_mfa_device_info: { user_name: play-user }
    - amazon.aws.iam_instance_profile_info:
    - amazon.aws.iam_role_info: { name: play-role }
      register: info
      failed_when: info.iam_roles[0].instance_profiles | length != 2
    - amazon.aws.iam_access_key: { user_name: play-user }
      register: key
    - amazon.aws.iam_access_key_info: { user_name: play-user }
    - community.aws.sts_session_token: &key
        access_key: '{{ key.access_key_id }}'
        secret_key: '{{ key.secret_access_key }}'
    - amazon.aws.sts_assume_role:
        <<: *key
        role_arn: '{{ info.iam_roles[0].arn }}'
        role_session_name: play
      register: session
    - amazon.aws.s3_object:
        access_key: '{{ session.sts_creds.access_key }}'
        secret_key: '{{ session.sts_creds.secret_key }}'
        session_token: '{{ session.sts_creds.session_token }}'
        bucket: play-owned
        mode: getstr
        object: copy
      register: info
      failed_when: info.contents != 'hello'
    - amazon.aws.iam_access_key: { user_name: play-user, id: '{{ key.access_key_id }}', active: false }
    - amazon.aws.iam_access_key: { user_name: play-user, id: '{{ key.access_key_id }}', state: absent }

- name: Remove everything
  tags: remove
  hosts: localhost
  gather_facts: false
  tasks:
    - amazon.aws.iam_policy: { iam_type: group, iam_name: play-group, policy_name: own, state: absent }
    - amazon.aws.iam_instance_profile: { name: play-profile, state: absent }
    - amazon.aws.iam_role: { name: play-role, state: absent }
    # By default, iam_role leaves the profile that it has made.
    - amazon.aws.iam_instance_profile: { name: play-role, state: absent }
    - amazon.aws.iam_managed_policy: { name: play-read, state: absent }
    - amazon.aws.iam_user: { name: play-user, state: absent }
    - amazon.aws.iam_group: { name: play-group, state: absent }
    - community.aws.s3_bucket_notification: { bucket_name: play-locked, event_name: new, state: absent }
    - community.aws.s3_logging: { name: play-locked, state: absent }
    - community.aws.s3_website: { name: play-plain, state: absent }
    - community.aws.s3_cors: { name: play-plain, state: absent }
    - community.aws.s3_lifecycle: { name: play-plain, prefix: '', state: absent }
    - community.aws.s3_lifecycle: { name: play-owned, rule_id: old, state: absent }
    - amazon.aws.s3_object: { bucket: play-owned, mode: delobj, object: text }
    - amazon.aws.s3_bucket: { name: '{{ item }}', state: absent, force: true }
      loop: [play-locked, play-owned, play-plain]
