{{- $name := include "s3d.name" . -}}
{{- $renewal := default dict .Values.renewal -}}
{{- /* The name of a CronJob has at most 52 characters. */ -}}
{{- $job := printf "%s-renew" (trunc 46 $name) -}}
# The CronJob fills this. No release has its content, so no upgrade or rollback brings old certificates back.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-renewed
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "s3d.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
{{- if dig "enabled" true $renewal }}
{{- $metadata := dict "name" $job "namespace" .Release.Namespace "labels" (include "s3d.labels" . | fromYaml) | toYaml | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $metadata }}
rules:
  - { apiGroups: [''], resources: [configmaps], resourceNames: [{{ $name }}-renewed], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $job }} }
subjects:
  - { kind: ServiceAccount, name: {{ $job }}, namespace: {{ .Release.Namespace | quote }} }
---
apiVersion: batch/v1
kind: CronJob
metadata: {{- $metadata }}
spec:
  schedule: {{ dig "schedule" "17 3 * * *" $renewal | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 2
      # A pod that can't start must not hold up the later runs.
      activeDeadlineSeconds: 3600
      template:
        metadata: {{- include "s3d.jobMetadata" (dict "root" . "role" "renew") | nindent 10 }}
        spec:
          {{- include "s3d.jobPod" . | nindent 10 }}
          restartPolicy: Never
          serviceAccountName: {{ $job }}
          containers:
            - name: renew
              {{- include "s3d.jobContainer" . | nindent 14 }}
              command: [node, /etc/s3d/chart/renew.ts, /etc/s3d]
              env:
                - { name: DAYS_BEFORE, value: {{ dig "daysBefore" 180 $renewal | quote }} }
                - { name: CONFIG_MAP_PATH, value: /api/v1/namespaces/{{ .Release.Namespace }}/configmaps/{{ $name }}-renewed }
              volumeMounts:
                - { name: tmp, mountPath: /data }
                {{- range list "chart" "ca" "issued" "renewed" "account" }}
                - { name: {{ . }}, mountPath: /etc/s3d/{{ . }}, readOnly: true }
                {{- end }}
          volumes:
            - { name: tmp, emptyDir: {} }
            - { name: chart, configMap: { name: {{ $name }} } }
            - { name: renewed, configMap: { name: {{ $name }}-renewed } }
            - { name: ca, secret: { secretName: {{ $name }}-ca, defaultMode: 288 } }
            - name: issued
              secret:
                secretName: {{ $name }}-tls
                items:
                  {{- range $role := include "s3d.roles" . | splitList " " }}
                  {{- range until (int (ternary $.Values.databases $.Values.nodes (eq $role "db")).replicas) }}
                  - { key: {{ $name }}-{{ $role }}-{{ . }}.pem, path: {{ $name }}-{{ $role }}-{{ . }}.pem }
                  {{- end }}
                  {{- end }}
            - name: account
              projected:
                sources:
                  - serviceAccountToken: { path: token }
                  - configMap: { name: kube-root-ca.crt }
{{- end }}
