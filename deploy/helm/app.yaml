# The sample application of deploy/compose/app, for the release `sluice` with the login `app`. Build and push its image, and name it here.
apiVersion: apps/v1
kind: Deployment
metadata: { name: app }
spec:
  selector:
    matchLabels: { app: app }
  template:
    metadata:
      labels: { app: app }
    spec:
      # The application finishes its last send, which may have to wait for a failover.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: app
          image: registry.example.com/app:1
          env:
            - { name: KAFKA_BROKERS, value: 'sluice:9092' }
            - { name: KAFKA_USER, value: app }
            - { name: KAFKA_PASSWORD_FILE, value: /run/login/password }
            - { name: KAFKA_CA_FILE, value: /run/login/ca.crt }
          volumeMounts: [{ name: login, mountPath: /run/login }]
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
      volumes:
        - name: login
          projected:
            sources:
              - secret: { name: sluice-login-app }
              - configMap: { name: sluice-ca-certificate }
