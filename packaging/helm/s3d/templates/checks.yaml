{{/* Refuses values that s3d would refuse later, and upgrades that would endanger data. This file makes no object. */}}
{{- $name := include "s3d.name" . -}}
{{- $nodes := int .Values.nodes.replicas -}}
{{- $shards := add .Values.rs.data .Values.rs.parity -}}
{{- if lt $nodes $shards -}}
{{- fail (printf "nodes.replicas is %d, but rs.data + rs.parity is %d; each shard needs a node of its own" $nodes $shards) -}}
{{- end -}}

{{- $postgres := default dict .Values.postgres -}}
{{- $engine := include "s3d.engine" . -}}
{{- if regexMatch "^[^/]*//[^/@]*:[^@]*@|[?&]password=" (default "" $postgres.url) -}}
{{- fail "postgres.url is stored in a ConfigMap, so it must have no password; put that into the Secret that postgres.secret names" -}}
{{- end -}}
{{- if and $postgres.caSecret (eq $engine "s3db") -}}
{{- fail "postgres.caSecret needs postgres.url or postgres.secret" -}}
{{- end -}}

{{/* YAML has already made 2024.1 of the prefix 2024.10, and a lifecycle rule would delete more with it. */}}
{{- with regexFind `"(\w*(Prefix|Suffix|Key|Value|ID|Id|With|Bucket|PrefixEquals)|prefix|bucket|s3:prefix)":\[?(-?\d[^,}\]]*|true|false)` (include "s3d.declaration" .) -}}
{{- fail (printf "buckets or users have %s, which must be text; put the value in quotes" .) -}}
{{- end -}}

{{/* The annotations say what the chart has set. The StatefulSets may be scaled to 0 for maintenance. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-db" $name) -}}
{{- $before := int (index .metadata.annotations "s3d/replicas") -}}
{{- if ne $before (int $.Values.databases.replicas) -}}
{{- fail (printf "databases.replicas must stay %d; the chart can't change the members of the database" $before) -}}
{{- end -}}
{{- end -}}

{{/* After `helm uninstall`, only the volumes tell the engine. */}}
{{- $engineBefore := $engine -}}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-node-0" $name) -}}
{{- $engineBefore = "postgres" -}}
{{- range until 7 -}}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-db-%d" $name .) }}{{ $engineBefore = "s3db" }}{{ end -}}
{{- end -}}
{{- end -}}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-node" $name) -}}
{{- $engineBefore = dig "s3d/engine" "s3db" .metadata.annotations -}}
{{- if ne (index .metadata.annotations "s3d/cluster-domain") $.Values.clusterDomain -}}
{{- fail "clusterDomain can't be changed, because the metadata has the names of the pods" -}}
{{- end -}}
{{- $before := int (index .metadata.annotations "s3d/replicas") -}}
{{- if and (lt $nodes $before) (not $.Values.nodes.allowScaleDown) -}}
{{- fail (printf "nodes.replicas would fall from %d to %d; run 's3d admin node remove N -wait' for each N from %d to %d, then set nodes.allowScaleDown=true" $before $nodes $nodes (sub $before 1)) -}}
{{- end -}}
{{- end -}}

{{- if and (ne $engine $engineBefore) (not $postgres.allowEngineChange) -}}
{{- fail (printf "the volumes belong to a store with its metadata in %s, so %s would show an empty store; restore the values of postgres. If you have moved the metadata, or deleted the volumes of the databases to restore a backup, set postgres.allowEngineChange=true" $engineBefore $engine) -}}
{{- end -}}
