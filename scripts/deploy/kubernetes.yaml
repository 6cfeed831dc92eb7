# Five pods, each with a node and a gateway. docs/operating/containers.md explains how to use this file.
# The pods need the secret that `gureum secret --namespace NAMESPACE` prints.
#
# The headless service gives each pod a stable name, such as gureum-0.gureum.default.svc. The nodes advertise these names to
# clients, also in other namespaces. The names must resolve before a pod is ready, because the founders need each other.
apiVersion: v1
kind: Service
metadata:
  name: gureum
  labels: {app.kubernetes.io/name: gureum}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: gureum}
  ports:
    - {name: node, port: 7600}
---
# Applications connect to this service, which leads only to ready gateways.
apiVersion: v1
kind: Service
metadata:
  name: gureum-gateway
  labels: {app.kubernetes.io/name: gureum}
spec:
  selector: {app.kubernetes.io/name: gureum}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: redis-cluster, port: 6380, targetPort: redis-cluster}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    - {name: http, port: 8080, targetPort: http}
---
# With three replicas, a second node that stops would leave some keys without a strict quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gureum
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: gureum}
---
# In addition to TLS and passwords, only the cluster's own pods and labelled clients may connect.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gureum
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: gureum}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: gureum}
    - from:
        - podSelector:
            matchLabels: {gureum-client: "true"}
      ports:
        - {port: 6379}
        - {port: 6380}
        - {port: 26379}
        - {port: 8080}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gureum
spec:
  serviceName: gureum
  replicas: 5
  podManagementPolicy: Parallel # The first ring needs all founders at once.
  # A rolling update of parallel pods would stop a pod while another is down, whatever the disruption budget says.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {app.kubernetes.io/name: gureum}
  template:
    metadata:
      labels: {app.kubernetes.io/name: gureum}
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          # With five or more machines, make this rule required. Pods on one machine fail together, and have no common zone.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: gureum}
      containers:
        - name: node
          image: gureum
          imagePullPolicy: IfNotPresent
          # The first five pods found the cluster, and later pods join it. The data is in a subdirectory, because the
          # root of a new volume is not empty. A pod whose node has left the ring idles, because Kubernetes restarts every exit.
          command:
            - sh
            - -c
            - |
              if [ -e /data/store/DEPARTED ]; then
                echo "$POD is no longer a member. Scale down, or delete its volume claim and the pod to join again."
                trap 'exit 0' TERM
                sleep infinity & wait
              fi
              if [ ! -e "$KV_TLS_DIR" ]; then
                echo "The secret has no certificate for $POD. Apply: gureum secret --namespace $NAMESPACE --pods $((${POD##*-} + 1))"
                exit 1
              fi
              open=
              if [ -e /tls/accept-open ]; then
                open='--accept-open --trust-network'
              elif [ -e /data/store ] && [ ! -e /data/uses-tls ]; then
                echo "$POD has run without TLS, and could not reach the other pods with it. Follow 'Enable TLS on an existing" \
                  "installation' in containers.md, which begins with: gureum secret --namespace $NAMESPACE --accept-open"
                exit 1
              fi
              touch /data/uses-tls && sync /data || exit
              rm -f /dev/shm/was-ready
              domain=gureum.$NAMESPACE.svc founders= addresses=
              for i in 0 1 2 3 4; do
                founders=$founders,gureum-$i=gureum-$i.$domain:7600
                addresses=$addresses,gureum-$i.$domain:7600
              done
              case $POD in
                gureum-[0-4]) set -- --initial "${founders#,}" ;;
                *) set -- --join "${addresses#,}" ;;
              esac
              exec kvd --name "$POD" --data /data/store --listen 0.0.0.0:7600 --advertise "$POD.$domain:7600" \
                --tls-dir "$KV_TLS_DIR" $open --log-format json "$@"
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: KV_NODES, value: "127.0.0.1:7600"}
            - {name: KV_TLS_DIR, value: "/tls/$(POD).pem"} # The probes and `kubectl exec` use the node's certificate.
          ports:
            - {name: node, containerPort: 7600}
            - {name: gossip, containerPort: 7600, protocol: UDP}
          # No probe uses `kvcli health`, which would fail in every pod as soon as one node is down.
          startupProbe:
            exec: {command: [sh, -c, "test -e /data/store/DEPARTED || kvcli stats 127.0.0.1:7600"]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          # The disruption budget counts ready pods. A started node is therefore not ready until it and every running member reach
          # each other, which cached DNS records can delay, and until the members have caught up. While a member is down, its own
          # pod uses up the budget, and catching up may not end. Once a node has been ready, the probe asks no other node.
          # A departed node holds no replicas, and is ready.
          readinessProbe:
            exec:
              command:
                - sh
                - -c
                - |
                  if [ -e /data/store/DEPARTED ]; then exit 0; fi
                  stats=$(kvcli stats --tsv 127.0.0.1:7600) || exit 1
                  if [ -e /dev/shm/was-ready ]; then exit 0; fi
                  has() { printf '%s\n' "$1" | grep -Eq "$2"; }
                  lists() { has "$1" '"name":"'$2'","id":"[1-9][^}]*"state":"('$3')"'; }
                  reaches() { lists "$1" $2 alive && ! has "$1" '"node":"'$2'","problem":"unreachable"'; }
                  own=$(kvcli --via 127.0.0.1:7600 --json status) || exit 1
                  reaches "$own" $POD || { echo "$POD is not a member yet"; exit 1; }
                  members=$(kvcli --via 127.0.0.1:7600 status --tsv) || exit 1
                  view_of() { kvcli --via $1 --timeout 2000 --json status 2>/dev/null; }
                  open_view_of() { [ -e /tls/accept-open ] && (unset KV_TLS_DIR; view_of $1); }
                  ask() {
                    if ! view=$(view_of $2 || open_view_of $2) || ! lists "$view" $1 alive; then
                      ! lists "$own" $1 'alive|suspect' || echo "$1 does not answer, but is not known to be down"
                    elif ! reaches "$view" $POD || ! reaches "$own" $1; then
                      echo "$1 and $POD do not reach each other yet"
                    elif has "$stats" '^members_down.0$' && has "$view" '"problem":"catching_up"'; then
                      echo "$1 reports a member that is catching up"
                    fi
                  }
                  obstacles=$(echo "$members" | cut -f1,3 | while read -r name address; do ask $name $address & done)
                  if [ -n "$obstacles" ]; then echo "$obstacles"; exit 1; fi
                  touch /dev/shm/was-ready
            periodSeconds: 5
            timeoutSeconds: 10
          livenessProbe:
            exec: {command: [sh, -c, "test -e /data/store/DEPARTED || kvcli stats 127.0.0.1:7600"]}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 250m, memory: 1Gi}
            limits: {memory: 1Gi} # The node sizes its caches from this limit. Values of several MiB need 2Gi.
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: node-tls, mountPath: /tls, readOnly: true}
        - name: gateway
          image: gureum
          imagePullPolicy: IfNotPresent
          # Clients are redirected to the pod's name as soon as the gateway runs, because they cannot verify an IP address that
          # is in no certificate. The gateway therefore waits while the DNS cache leads to the previous pod.
          command:
            - sh
            - -c
            - |
              trap 'exit 0' TERM
              until getent ahosts "$POD.gureum.$NAMESPACE.svc" | cut -d' ' -f1 | grep -qxF "$POD_IP"; do
                echo "waiting until $POD.gureum.$NAMESPACE.svc resolves to $POD_IP"
                sleep 1
              done
              exec kvgate "$@"
            - kvgate
          args:
            - --redis=0.0.0.0:6379
            - --redis-cluster=0.0.0.0:6380
            - --sentinel=0.0.0.0:26379
            - --http=0.0.0.0:8080
            - --lock-wait=10000
            - --announce=$(POD).gureum.$(NAMESPACE).svc
            - --host=gureum-gateway,gureum-gateway.$(NAMESPACE),gureum-gateway.$(NAMESPACE).svc
            - --host=gureum-gateway.$(NAMESPACE).svc.cluster.local,$(POD).gureum,$(POD).gureum.$(NAMESPACE).svc
            - --host=$(POD).gureum.$(NAMESPACE).svc.cluster.local
            - --nodes=$(POD).gureum:7600,gureum-0.gureum:7600,gureum-1.gureum:7600,gureum-2.gureum:7600
            - --tls-dir=/tls
            - --require-crl
            - --users=/tls/users
            - --log-format=json
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: redis-cluster, containerPort: 6380}
            - {name: sentinel, containerPort: 26379}
            - {name: http, containerPort: 8080}
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 3
          # The service needs a moment to stop sending new connections to a pod that is ending.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          # /healthz fails while no node answers, and restarting the gateway would not help then.
          livenessProbe:
            tcpSocket: {port: http}
          resources:
            # A machine that lacks memory first evicts pods that exceed their request, whatever the disruption budget says.
            # This request covers --memory, the page cache, the buffers and 1,900 connections. Raise it if you run large scripts.
            requests: {cpu: 100m, memory: 1Gi}
            # The sum of docs/limits.md, in MiB: 384 of --memory and the page cache, 400 of buffers, 1,792 for scripts, 512 for
            # messages to other gateways, and 2,500 for 20,000 connections. Lower --connections if you lower the limit.
            limits: {memory: 5600Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: gateway-tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: node-tls
          secret: {secretName: gureum, defaultMode: 0440}
        # The gateway does not see the nodes' keys.
        - name: gateway-tls
          secret:
            secretName: gureum
            defaultMode: 0440
            items:
              - {key: authority.pem, path: authority.pem}
              - {key: cert.pem, path: cert.pem}
              - {key: key.pem, path: key.pem}
              - {key: crl.pem, path: crl.pem}
              - {key: users, path: users}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
