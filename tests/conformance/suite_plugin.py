"""A pytest plugin for two habits of Ceph's suite that AWS doesn't accept either. It changes no case."""
import sys

import botocore.session

create_client = botocore.session.Session.create_client


def with_region(self, service_name, region_name=None, **options):
    """Gives AWS_DEFAULT_REGION to the S3 clients that have an empty region."""
    if service_name == 's3' and region_name == '':
        region_name = None
    return create_client(self, service_name, region_name, **options)


botocore.session.Session.create_client = with_region


def pytest_collection_finish():
    """Makes the clean-up take a user out of its groups. Otherwise the user stays, and a later case fails."""
    fixtures = sys.modules.get('s3tests.functional.iam')
    if fixtures is None:
        return
    nuke_user = fixtures.nuke_user

    def nuke_member(client, name):
        for group in client.list_groups_for_user(UserName=name)['Groups']:
            client.remove_user_from_group(GroupName=group['GroupName'], UserName=name)
        nuke_user(client, name)

    fixtures.nuke_user = nuke_member
