{{- $name := include "s3d.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "s3d.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "s3d.selector" (dict "root" . "role" "node") | nindent 4 }}
  ports:
    - { name: s3, port: {{ .Values.service.port }}, targetPort: s3, appProtocol: https }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admin
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "s3d.labels" . | nindent 4 }}
spec:
  selector: {{- include "s3d.selector" (dict "root" . "role" "node") | nindent 4 }}
  ports:
    - { name: admin, port: 9443, targetPort: admin, appProtocol: https }
{{- range $role := include "s3d.roles" . | splitList " " }}
{{- $port := get (dict "db" 6660 "node" 9990) $role }}
---
# Gives each pod its DNS name. Pods need these names to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $role }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "s3d.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "s3d.selector" (dict "root" $ "role" $role) | nindent 4 }}
  ports:
    - { name: {{ $role }}, port: {{ $port }} }
---
# Has a DNS name only while a pod is ready and isn't being deleted. files/stop.sh asks for it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $role }}-ready
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "s3d.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "s3d.selector" (dict "root" $ "role" $role) | nindent 4 }}
  ports:
    - { name: {{ $role }}, port: {{ $port }} }
{{- end }}
