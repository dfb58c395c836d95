{{/*
Keys and certificates are made once, and read from the cluster at each upgrade. Stored data can't be read with another
cluster.secret. So the Secrets outlive the release, and Kubernetes refuses to change those with the keys and the CA.
*/}}
{{- if .Values.secrets.create -}}
{{- $name := include "s3d.name" . -}}
{{- $namespace := .Release.Namespace -}}

{{- $keys := (lookup "v1" "Secret" $namespace (printf "%s-keys" $name)).data -}}
{{- if not $keys -}}
  {{- range $claim := list (printf "data-%s-db-0" $name) (printf "data-%s-node-0" $name) -}}
    {{- if lookup "v1" "PersistentVolumeClaim" $namespace $claim -}}
      {{- fail (printf "the volume %s exists, but the Secret %s-keys is missing; restore it from your backup, because new keys can't read the data" $claim $name) -}}
    {{- end -}}
  {{- end -}}
  {{- $secretFile := printf "cluster_id = %q\nsecret = %q\n" (randBytes 32 | sha256sum | trunc 16) (randBytes 32 | sha256sum) -}}
  {{- $keys = dict
    "cluster.secret" (b64enc $secretFile)
    "db-secret" (randAlphaNum 40 | b64enc)
    "access-key-id" (randAlphaNum 20 | upper | b64enc)
    "secret-access-key" (randAlphaNum 40 | b64enc) -}}
{{- end -}}
{{- $clusterId := index $keys "cluster.secret" | b64dec | regexFind "cluster_id = \"[0-9a-f]{16}" | trunc -16 -}}

{{- $issued := lookup "v1" "Secret" $namespace (printf "%s-tls" $name) -}}
{{- $authority := (lookup "v1" "Secret" $namespace (printf "%s-ca" $name)).data -}}
{{- if not $authority -}}
  {{- if $issued -}}
    {{- fail (printf "the Secret %s-ca is missing; restore it, or delete %s-tls too and then all pods, to begin with a new CA" $name $name) -}}
  {{- end -}}
  {{- $made := genCAWithKey (printf "%s CA of cluster %s" $name $clusterId | trunc 64) 3652 (genPrivateKey "ecdsa") -}}
  {{- $authority = dict "ca.pem" (b64enc $made.Cert) "ca.key" (b64enc $made.Key) -}}
{{- end -}}
{{- $ca := buildCustomCert (index $authority "ca.pem") (index $authority "ca.key") -}}

{{- $settings := toJson .Values.certificates | sha256sum -}}
{{- $kept := dict -}}
{{- if eq (dig "metadata" "annotations" "s3d/certificates" "" $issued) $settings -}}
  {{- $kept = $issued.data -}}
{{- end -}}
{{- $tls := dict "ca.pem" (index $authority "ca.pem") -}}
{{- range $role := include "s3d.roles" . | splitList " " -}}
  {{- $values := ternary $.Values.databases $.Values.nodes (eq $role "db") -}}
  {{- range $ordinal := until (int $values.replicas) -}}
    {{- $pod := printf "%s-%s-%d" $name $role $ordinal -}}
    {{- $certFile := printf "%s.pem" $pod -}}
    {{- $keyFile := printf "%s.key" $pod -}}
    {{- if hasKey $kept $certFile -}}
      {{- $tls = merge $tls (pick $kept $certFile $keyFile) -}}
    {{- else -}}
      {{- $id := ternary (add1 $ordinal) $ordinal (eq $role "db") -}}
      {{- $host := printf "%s.%s" $pod (include "s3d.domain" (dict "root" $ "role" $role)) -}}
      {{- $names := list $host (printf "%s-%d.%s.s3d" $role $id $clusterId) "localhost" -}}
      {{- $addresses := list "127.0.0.1" "::1" -}}
      {{- if eq $role "node" -}}
        {{- range $service := list $name (printf "%s-admin" $name) -}}
          {{- $inNamespace := printf "%s.%s" $service $namespace -}}
          {{- $names = concat $names (list $service $inNamespace (printf "%s.svc" $inNamespace) (printf "%s.svc.%s" $inNamespace $.Values.clusterDomain)) -}}
        {{- end -}}
        {{- range $.Values.certificates.names -}}
          {{- if regexMatch "^[0-9.]+$|:" . -}}{{- $addresses = append $addresses . -}}{{- else -}}{{- $names = append $names . -}}{{- end -}}
        {{- end -}}
      {{- end -}}
      {{- $pair := genSignedCertWithKey $pod $addresses $names 730 $ca (genPrivateKey "ecdsa") -}}
      {{- $tls = merge $tls (dict $certFile (b64enc $pair.Cert) $keyFile (b64enc $pair.Key)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- range $suffix, $data := dict "keys" $keys "ca" $authority "tls" $tls }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-{{ $suffix }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "s3d.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    {{- if eq $suffix "tls" }}
    s3d/certificates: {{ $settings | quote }}
    {{- end }}
immutable: {{ ne $suffix "tls" }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}

{{- /* These go with their user, so that a user who is declared again doesn't get a revoked key back. */}}
{{- range $user, $values := include "s3d.users" . | fromJson }}
{{- $secret := printf "%s-user-%s" $name $user }}
{{- $key := dig "data" "AWS_SECRET_ACCESS_KEY" (randAlphaNum 40 | b64enc) (lookup "v1" "Secret" $namespace $secret) }}
{{- range prepend (default list $values.namespaces) $namespace | uniq }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  namespace: {{ quote . }}
  labels: {{- include "s3d.labels" $ | nindent 4 }}
data:
  AWS_ACCESS_KEY_ID: {{ printf "%s-%s" $name $user | b64enc | quote }}
  AWS_SECRET_ACCESS_KEY: {{ quote $key }}
  AWS_ENDPOINT_URL: {{ printf "https://%s.%s.svc:%d" $name $namespace (int $.Values.service.port) | b64enc | quote }}
  AWS_REGION: {{ b64enc $.Values.region | quote }}
  AWS_DEFAULT_REGION: {{ b64enc $.Values.region | quote }}
  ca.pem: {{ index $authority "ca.pem" | quote }}
{{- end }}
{{- end }}
{{- end }}
