{{- /*
Every release has this Job, also one without users: it may follow one that had some. It is no hook of Helm, so that an
upgrade doesn't depend on a store that works. A Job can't be changed, so each revision names its own.
*/ -}}
{{- $name := include "s3d.name" . -}}
{{- $users := include "s3d.users" . | fromJson -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply-{{ print .Release.Revision .Chart.Version (toJson .Values) | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "s3d.labels" . | nindent 4 }}
    app.kubernetes.io/component: apply
  annotations:
    # Argo CD has no revisions. This makes it run the Job at each sync. As a hook, a Job that fails would block the next sync.
    argocd.argoproj.io/sync-options: Force=true,Replace=true
spec:
  # It never gives up, because a user that was removed has access until it has run.
  backoffLimit: 2147483647
  template:
    metadata: {{- include "s3d.jobMetadata" (dict "root" . "role" "apply") | nindent 6 }}
    spec:
      {{- include "s3d.jobPod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: apply
          {{- include "s3d.jobContainer" . | nindent 10 }}
          command: [node, /etc/s3d/chart/apply.ts, /etc/s3d/chart/declaration.json]
          env:
            - { name: CHECKSUM, value: {{ include "s3d.declaration" . | sha256sum | quote }} }
            - { name: S3D_ADMIN_URL, value: 'https://{{ $name }}-admin.{{ .Release.Namespace }}.svc:9443' }
            - { name: S3D_REGION, value: {{ .Values.region | quote }} }
            - { name: S3D_TLS_CA, value: /etc/s3d/tls/ca.pem }
            - name: S3D_ACCESS_KEY_ID
              valueFrom: { secretKeyRef: { name: {{ $name }}-keys, key: access-key-id } }
            - name: S3D_SECRET_ACCESS_KEY
              valueFrom: { secretKeyRef: { name: {{ $name }}-keys, key: secret-access-key } }
          volumeMounts:
            - { name: tmp, mountPath: /data }
            {{- range list "chart" "tls" "users" }}
            - { name: {{ . }}, mountPath: /etc/s3d/{{ . }}, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: chart, configMap: { name: {{ $name }} } }
        - { name: tls, secret: { secretName: {{ $name }}-tls, items: [{ key: ca.pem, path: ca.pem }] } }
        - name: users
          projected:
            defaultMode: 288
            sources: {{- if not $users }} []{{ end }}
              {{- range $user, $_ := $users }}
              # A missing Secret must not keep other users from being removed.
              - secret: { name: {{ $name }}-user-{{ $user }}, optional: true, items: [{ key: AWS_SECRET_ACCESS_KEY, path: {{ quote $user }} }] }
              {{- end }}
