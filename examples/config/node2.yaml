# Node 2 of three on this machine:  npm run cluster  starts them all.
node:
  id: 2
  role: "follower"   # node 1 campaigns first when the cluster begins; later any node can be elected
server:
  host: "127.0.0.1"
  port: 9001
replication:
  port: 9101
peers:
  - { host: "127.0.0.1", port: 9100 }
  - { host: "127.0.0.1", port: 9102 }
storage:
  data_dir: "./data/node2"
