apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "s3d.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "s3d.labels" . | nindent 4 }}
data:
  cluster.toml: | {{- include "s3d.config" . | nindent 4 }}
  start.sh: | {{- .Files.Get "files/start.sh" | nindent 4 }}
  stop.sh: | {{- .Files.Get "files/stop.sh" | nindent 4 }}
