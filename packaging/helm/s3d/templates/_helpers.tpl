{{/* Prefix of all names. It is short enough for the labels that Kubernetes derives from a StatefulSet's name. */}}
{{- define "s3d.name" -}}
{{- $name := ternary .Release.Name (printf "%s-s3d" .Release.Name) (contains "s3d" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,46}$" $name) -}}
{{- fail (printf "the release's name gives '%s', which must begin with a letter, and have no dot and at most 47 characters" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "s3d.selector" -}}
app.kubernetes.io/name: s3d
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .role }}
{{- end -}}

{{- define "s3d.labels" -}}
app.kubernetes.io/name: s3d
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* `helm upgrade --reuse-values` brings no value that an earlier chart lacked, so templates repeat the newer defaults. */}}
{{- define "s3d.engine" -}}
{{- $postgres := default dict .Values.postgres -}}
{{- if or $postgres.url $postgres.secret }}postgres{{ else }}s3db{{ end -}}
{{- end -}}

{{/* The roles that have pods, with a blank between them. */}}
{{- define "s3d.roles" -}}
{{- if eq (include "s3d.engine" .) "s3db" }}db {{ end }}node
{{- end -}}

{{/* Domain below which the pods of a role have their names. */}}
{{- define "s3d.domain" -}}
{{ include "s3d.name" .root }}-{{ .role }}.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end -}}

{{/* The pods of a role as a range of host names. */}}
{{- define "s3d.hosts" -}}
{{ printf "%s-%s-{0...%d}" (include "s3d.name" .root) .role (sub .replicas 1) }}.{{ include "s3d.domain" . }}
{{- end -}}

{{/* The config without its secrets. files/metadata.sh continues the last table. */}}
{{- define "s3d.config" -}}
version = "1.0"
region = {{ .Values.region | quote }}
host = "0.0.0.0"
port = 8443
base_path = "/data"

{{ .Values.config }}

[rs]
data = {{ .Values.rs.data }}
parity = {{ .Values.rs.parity }}

[cluster]
secret_file = "/etc/s3d/keys/cluster.secret"

[[nodes]]
id = 0
host = "{{ include "s3d.hosts" (dict "root" . "role" "node" "replicas" .Values.nodes.replicas) }}"
port = 9990
path = "shards/"
{{ if eq (include "s3d.engine" .) "postgres" }}
[metadata]
engine = "postgres"
{{- else }}
[[db]]
id = 1
host = "{{ include "s3d.hosts" (dict "root" . "role" "db" "replicas" .Values.databases.replicas) }}"
port = 6660
raft_port = 7660
path = "db/"
access_key_id = "s3db"
{{- end }}
{{- end -}}

{{/* The users of the values as JSON. Null and false remove one. With `--reuse-values`, Helm hides a null from the chart. */}}
{{- define "s3d.users" -}}
{{- $users := dict -}}
{{- range $user, $values := .Values.users }}{{ if $values }}{{ $_ := set $users $user $values }}{{ end }}{{ end -}}
{{- toJson $users -}}
{{- end -}}

{{/*
The file for `s3d admin apply`. Each user has one policy and one key, both with fixed names. So a change replaces them,
and leaves nothing to prune. files/apply.ts knows the chart's users by their tag.
*/}}
{{- define "s3d.declaration" -}}
{{- $buckets := dict -}}
{{- range $bucket, $settings := .Values.buckets -}}
  {{- if kindIs "map" $settings }}{{ $_ := set $buckets $bucket $settings }}{{ end -}}
{{- end -}}
{{- $users := dict -}}
{{- range $user, $values := include "s3d.users" . | fromJson -}}
  {{- $key := dict "access_key_id" (printf "%s-%s" (include "s3d.name" $) $user) "secret_access_key_file" (printf "../users/%s" $user) -}}
  {{- $_ := set $users $user (dict "policy" $values.policy "keys" (list $key) "tags" (dict "managed-by" "s3d-chart")) -}}
{{- end -}}
{{- $declaration := dict "account_id" "123456789012" -}}
{{- with $buckets }}{{ $_ := set $declaration "buckets" . }}{{ end -}}
{{- with $users }}{{ $_ := set $declaration "users" . }}{{ end -}}
{{- toJson $declaration -}}
{{- end -}}

{{/* Fields that all pods have. */}}
{{- define "s3d.pod" -}}
automountServiceAccountToken: false
# A Service with the name s3d would set S3D_PORT.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
  {{- with .Values.podUser }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Fields that all containers have. */}}
{{- define "s3d.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{- define "s3d.jobMetadata" -}}
labels: {{- include "s3d.selector" . | nindent 2 }}
annotations: {{- dig "podAnnotations" dict (default dict .root.Values.jobs) | toYaml | nindent 2 }}
{{- end -}}

{{/* Jobs run where the nodes may, because the image is known to fit these machines. */}}
{{- define "s3d.jobPod" -}}
{{ include "s3d.pod" . }}
nodeSelector: {{- toYaml .Values.nodes.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.nodes.tolerations | nindent 2 }}
{{- end -}}

{{- define "s3d.jobContainer" -}}
{{ include "s3d.container" . }}
{{- $default := dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" "512Mi") }}
resources: {{- (default dict .Values.jobs).resources | default $default | toYaml | nindent 2 }}
{{- end -}}
