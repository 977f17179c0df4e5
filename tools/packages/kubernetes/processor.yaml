# Three copies of a processor on a Kafka cluster. Add the processor to the image of `tools/package image`:
#
#   FROM millrace
#   COPY wordcount.so /opt/processors/
#
# Then enter the name of that image and the settings of your cluster below, and run: kubectl apply -f processor.yaml
#
# The image has librdkafka 2.0, which cannot log in to Kafka 4 with SCRAM: see tools/manual/clients.md.
apiVersion: v1
kind: Secret
metadata:
  name: wordcount-client
stringData:
  # The image has no certificates of public authorities, so ca.pem is always needed for TLS.
  client.properties: |
    bootstrap.servers=kafka.example.com:9093
    security.protocol=SASL_SSL
    sasl.mechanism=PLAIN
    sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
        username="wordcount" password="change this";
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/millrace/client/ca.pem
  ca.pem: |
    Put the certificate of the authority that has signed those of the brokers here.
---
apiVersion: v1
kind: Service
metadata:
  name: wordcount
  labels:
    app.kubernetes.io/name: wordcount
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: wordcount
  ports:
    - name: metrics
      port: 9405
      targetPort: metrics
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: wordcount
spec:
  serviceName: wordcount
  # Copies beyond the number of tasks have no work until another copy fails.
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: wordcount
  template:
    metadata:
      labels:
        app.kubernetes.io/name: wordcount
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9405"
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: processor
          image: registry.example.com/wordcount:1
          command: [millrace, process, run, /opt/processors/wordcount.so]
          args:
            - --command-config
            - /etc/millrace/client/client.properties
            - --state-dir
            - /var/lib/processor/state
            - --metrics
            - 0.0.0.0:9405
            # A pod that is back within the session timeout keeps its tasks, and finds their state on its volume. The
            # tasks of a pod that stays away wait for this time.
            - -X
            - group.instance.id=$(POD_NAME)
            - -X
            - session.timeout.ms=30000
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: metrics
              containerPort: 9405
          startupProbe:
            httpGet: {path: /metrics, port: metrics}
            periodSeconds: 2
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /metrics, port: metrics}
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /metrics, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          # Large state moves to the volume `state` (see state.bytes.max). One pod may get all tasks.
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: state
              mountPath: /var/lib/processor
            - name: client
              mountPath: /etc/millrace/client
              readOnly: true
      volumes:
        - name: client
          secret:
            secretName: wordcount-client
            # The group of the pod must read it. The warning that other users can read the password is harmless here.
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 5Gi
