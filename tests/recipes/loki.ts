import type { Recipe } from './recipe.ts';

/** Runs the settings through Loki's storage library alone. */
export const loki: Recipe = {
  name: 'loki',
  page: 'docs/reference/applications.md',
  headings: ['Loki'],
  needs: { go: 'objstore' },
  version: `grep -o 'thanos-io/objstore v[^ ]*' "$DRIVERS/objstore/go.mod"`,
  async run(terminal) {
    await terminal.next();
    // Loki has its own names for some settings. The library refuses every name that is left and that it doesn't know.
    // It gets no environment, so it must find the key and the CA in the settings.
    await terminal.shell(`python3 -c '
import yaml
s3 = yaml.safe_load(open("loki-storage.yml"))["storage_config"]["object_store"]["s3"]
s3["bucket"] = s3.pop("bucket_name")
s3["access_key"] = s3.pop("access_key_id")
s3["secret_key"] = s3.pop("secret_access_key")
s3["http_config"] = {"tls_config": {"ca_file": s3.pop("http")["tls_ca_path"]}}
print(yaml.dump(s3))' | env -i bin/objstore loki`);
  },
};
