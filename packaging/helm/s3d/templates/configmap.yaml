apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "s3d.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "s3d.labels" . | nindent 4 }}
data:
  cluster.toml: | {{- include "s3d.config" . | nindent 4 }}
  declaration.json: {{ include "s3d.declaration" . | quote }}
  {{- with (default dict .Values.postgres).url }}
  postgres-url: {{ quote . }}
  {{- end }}
  {{- if (default dict .Values.postgres).allowEngineChange }}
  allow-engine-change: 'true'
  {{- end }}
  {{- (.Files.Glob "files/*").AsConfig | nindent 2 }}
