"""A pytest plugin. The suite gives some S3 clients an empty region, which S3 refuses; they get AWS_DEFAULT_REGION."""
import botocore.session

create_client = botocore.session.Session.create_client


def with_region(self, service_name, region_name=None, **options):
    if service_name == 's3' and region_name == '':
        region_name = None
    return create_client(self, service_name, region_name, **options)


botocore.session.Session.create_client = with_region
