# Five nodes and five gateways on one machine. docs/operating/containers.md explains how to use this file.
#
#   docker build -t gureum -f scripts/Containerfile .
#   docker compose -f scripts/deploy/compose.yaml up -d
#
# There is no TLS, so the gateways' ports are published only on the host's loopback address. Before version 28, Docker
# also lets other machines of the local network reach such ports, so use a later version or block them in the host's firewall.

x-node: &node
  image: ${GUREUM_IMAGE:-gureum}
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test: ["CMD", "kvcli", "--nodes", "127.0.0.1:7600", "stats", "127.0.0.1:7600"]
    interval: 10s
    start_period: 5m

x-gateway: &gateway
  image: ${GUREUM_IMAGE:-gureum}
  entrypoint: ["kvgate", "--trust-network", "--lock-wait=10000"]
  restart: unless-stopped
  stop_grace_period: 15s

services:
  n1:
    <<: *node
    volumes: ["n1:/data"]
    command: >-
      --name n1 --listen 0.0.0.0:7600 --trust-network
      --initial n1=n1:7600,n2=n2:7600,n3=n3:7600,n4=n4:7600,n5=n5:7600
  n2:
    <<: *node
    volumes: ["n2:/data"]
    command: >-
      --name n2 --listen 0.0.0.0:7600 --trust-network
      --initial n1=n1:7600,n2=n2:7600,n3=n3:7600,n4=n4:7600,n5=n5:7600
  n3:
    <<: *node
    volumes: ["n3:/data"]
    command: >-
      --name n3 --listen 0.0.0.0:7600 --trust-network
      --initial n1=n1:7600,n2=n2:7600,n3=n3:7600,n4=n4:7600,n5=n5:7600
  n4:
    <<: *node
    volumes: ["n4:/data"]
    command: >-
      --name n4 --listen 0.0.0.0:7600 --trust-network
      --initial n1=n1:7600,n2=n2:7600,n3=n3:7600,n4=n4:7600,n5=n5:7600
  n5:
    <<: *node
    volumes: ["n5:/data"]
    command: >-
      --name n5 --listen 0.0.0.0:7600 --trust-network
      --initial n1=n1:7600,n2=n2:7600,n3=n3:7600,n4=n4:7600,n5=n5:7600

  # A gateway exports the metrics of the first node in its list. Sentinel and Cluster mode give the announced name to
  # clients: set GUREUM_HOST=localhost if the clients run on the host instead of in this file's network.
  gate1:
    <<: *gateway
    ports: ["127.0.0.1:7651:7651", "127.0.0.1:7701:7701", "127.0.0.1:7751:7751", "127.0.0.1:7901:7901"]
    command: >-
      --redis 0.0.0.0:7701 --redis-cluster 0.0.0.0:7751 --sentinel 0.0.0.0:7651 --http 0.0.0.0:7901 --host gate1
      --announce ${GUREUM_HOST:-gate1} --nodes n1:7600,n2:7600,n3:7600,n4:7600,n5:7600
  gate2:
    <<: *gateway
    ports: ["127.0.0.1:7652:7652", "127.0.0.1:7702:7702", "127.0.0.1:7752:7752", "127.0.0.1:7902:7902"]
    command: >-
      --redis 0.0.0.0:7702 --redis-cluster 0.0.0.0:7752 --sentinel 0.0.0.0:7652 --http 0.0.0.0:7902 --host gate2
      --announce ${GUREUM_HOST:-gate2} --nodes n2:7600,n3:7600,n4:7600,n5:7600,n1:7600
  gate3:
    <<: *gateway
    ports: ["127.0.0.1:7653:7653", "127.0.0.1:7703:7703", "127.0.0.1:7753:7753", "127.0.0.1:7903:7903"]
    command: >-
      --redis 0.0.0.0:7703 --redis-cluster 0.0.0.0:7753 --sentinel 0.0.0.0:7653 --http 0.0.0.0:7903 --host gate3
      --announce ${GUREUM_HOST:-gate3} --nodes n3:7600,n4:7600,n5:7600,n1:7600,n2:7600
  gate4:
    <<: *gateway
    ports: ["127.0.0.1:7654:7654", "127.0.0.1:7704:7704", "127.0.0.1:7754:7754", "127.0.0.1:7904:7904"]
    command: >-
      --redis 0.0.0.0:7704 --redis-cluster 0.0.0.0:7754 --sentinel 0.0.0.0:7654 --http 0.0.0.0:7904 --host gate4
      --announce ${GUREUM_HOST:-gate4} --nodes n4:7600,n5:7600,n1:7600,n2:7600,n3:7600
  gate5:
    <<: *gateway
    ports: ["127.0.0.1:7655:7655", "127.0.0.1:7705:7705", "127.0.0.1:7755:7755", "127.0.0.1:7905:7905"]
    command: >-
      --redis 0.0.0.0:7705 --redis-cluster 0.0.0.0:7755 --sentinel 0.0.0.0:7655 --http 0.0.0.0:7905 --host gate5
      --announce ${GUREUM_HOST:-gate5} --nodes n5:7600,n1:7600,n2:7600,n3:7600,n4:7600

volumes:
  n1: {}
  n2: {}
  n3: {}
  n4: {}
  n5: {}
